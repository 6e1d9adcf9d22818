package onceproof;

import java.io.BufferedWriter;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStreamWriter;
import java.io.Writer;
import java.lang.reflect.Array;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.Driver;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Struct;
import java.sql.Timestamp;
import java.sql.Types;
import java.time.LocalDateTime;
import java.time.OffsetDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.StringJoiner;

/**
 * With {@code print}, prints the rows of one query as JSON lines, after a line about the column key. With
 * {@code execute}, it connects and executes its further arguments.
 *
 * <p>These and its settings in the environment are in Base64, since the JVM decodes text by the locale. The JVM's time
 * zone must be UTC. A failure is one line on stderr, and the status 1.
 */
public final class Export {
    private static final String TABLE = "{table}";
    private static final int FETCHED_ROWS = 10_000;
    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("uuuu-MM-dd'T'HH:mm:ss.SSSSSS'Z'");

    private Export() {}

    public static void main(String[] arguments) {
        Writer out = new BufferedWriter(
                new OutputStreamWriter(new FileOutputStream(FileDescriptor.out), StandardCharsets.UTF_8));
        System.setOut(System.err); // a driver may log there
        try (Connection connection = connect()) {
            if (arguments[0].equals("print")) {
                print(connection, out);
            }
            for (String each : List.of(arguments).subList(1, arguments.length)) {
                execute(connection, decoded(each).replace(TABLE, toCreate(connection.getMetaData())));
            }
            out.flush();
        } catch (Throwable error) {
            String says = error instanceof SQLException ? error.getMessage() : error.toString();
            System.err.println("\n" + String.valueOf(says).replaceAll("\\s+", " "));
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0); // a driver's threads would keep the JVM
    }

    private static String decoded(String text) {
        return new String(Base64.getDecoder().decode(text), StandardCharsets.UTF_8);
    }

    private static String setting(String name) {
        return decoded(System.getenv("ONCEPROOF_JDBC_" + name));
    }

    private static boolean isMySql() {
        return setting("URL").matches("(?s)jdbc:(mariadb|mysql):.*");
    }

    private static Connection connect() throws SQLException, ReflectiveOperationException {
        Properties properties = new Properties();
        for (String name : List.of("USER", "PASSWORD")) {
            if (!setting(name).isEmpty()) {
                properties.setProperty(name.toLowerCase(Locale.ROOT), setting(name));
            }
        }
        if (isMySql()) { // the text protocol rounds a FLOAT to six digits, and MySQL's driver would fetch all rows
            properties.setProperty("useServerPrepStmts", "true");
            properties.setProperty("useCursorFetch", "true");
        }
        List<Driver> drivers = Collections.list(DriverManager.getDrivers());
        if (!setting("DRIVER_CLASS").isEmpty()) {
            drivers = List.of((Driver) Class.forName(setting("DRIVER_CLASS")).getConstructor().newInstance());
        }
        for (Driver driver : drivers) {
            if (driver.acceptsURL(setting("URL"))) {
                Connection connection = driver.connect(setting("URL"), properties);
                if (isMySql()) { // a TIMESTAMP is sent in the zone of the session
                    execute(connection, "SET time_zone = '+00:00'");
                }
                return connection;
            }
        }
        throw new SQLException("no driver in the jars takes the URL; allowed: the driver of this database");
    }

    private static void execute(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }

    /** Returns the names that the table may have: as one name, and with a schema; then in the database's own case. */
    private static List<String> readings(DatabaseMetaData database) throws SQLException {
        String name = setting("TABLE");
        String quote = database.getIdentifierQuoteString().strip();
        if (quote.isEmpty() && !name.matches("[\\w.]+")) {
            throw new SQLException("the database has no quotes for names; allowed: letters, digits and _, or a query");
        }
        String folded = database.storesUpperCaseIdentifiers() ? name.toUpperCase(Locale.ROOT) : name;
        List<String> found = new ArrayList<>();
        for (String each : List.of(name, folded)) {
            String whole = quote + each.replace(quote, quote + quote) + quote;
            found.addAll(List.of(whole, whole.replace(".", quote + "." + quote)));
        }
        return found.stream().distinct().toList();
    }

    /** Returns the name for statements that may make the table, under which an unquoted one finds it. */
    private static String toCreate(DatabaseMetaData database) throws SQLException {
        List<String> names = readings(database);
        try {
            return existing(database.getConnection());
        } catch (SQLException absent) {
            return names.get(names.size() - 1);
        }
    }

    private static String existing(Connection connection) throws SQLException {
        StringJoiner refusals = new StringJoiner("; ");
        for (String name : readings(connection.getMetaData())) {
            try {
                execute(connection, "SELECT * FROM " + name + " WHERE 1 = 0");
                return name;
            } catch (SQLException error) {
                refusals.add(error.getMessage());
            }
        }
        throw new SQLException(refusals.toString());
    }

    /** One statement sees one snapshot where a database has them; a stricter level could lock the writers out. */
    private static void print(Connection connection, Writer out) throws SQLException, IOException {
        String query = setting("QUERY");
        query = query.contains(TABLE) ? query.replace(TABLE, existing(connection)) : query;
        DatabaseMetaData database = connection.getMetaData();
        boolean transaction = database.supportsTransactions();
        if (transaction) {
            if (database.supportsTransactionIsolationLevel(Connection.TRANSACTION_READ_COMMITTED)) {
                connection.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
            }
            connection.setAutoCommit(false); // or some drivers fetch all rows at once
        }
        if (setting("URL").startsWith("jdbc:postgresql:") && hasRowSecurity(connection)) {
            execute(connection, "SET LOCAL row_security = off"); // a policy then gives an error, and hides no row
        }
        try (Statement statement = isMySql() ? connection.prepareStatement(query) : connection.createStatement()) {
            statement.setFetchSize(FETCHED_ROWS);
            print(isMySql() ? ((PreparedStatement) statement).executeQuery() : statement.executeQuery(query), out);
        }
        if (transaction) {
            connection.rollback();
        }
    }

    /** Other databases speak PostgreSQL's protocol without having this setting. */
    private static boolean hasRowSecurity(Connection connection) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return statement.executeQuery("SELECT 1 FROM pg_settings WHERE name = 'row_security'").next();
        }
    }

    private record Column(int at, String name, int type, boolean document) {
        boolean binary() {
            return type == Types.BINARY || type == Types.VARBINARY || type == Types.LONGVARBINARY || type == Types.BLOB;
        }
    }

    private static void print(ResultSet rows, Writer out) throws SQLException, IOException {
        ResultSetMetaData about = rows.getMetaData();
        List<Column> columns = new ArrayList<>();
        for (int at = 1; at <= about.getColumnCount(); at++) {
            boolean document = String.valueOf(about.getColumnTypeName(at)).matches("(?i)jsonb?");
            columns.add(new Column(at, about.getColumnLabel(at), about.getColumnType(at), document));
        }
        out.write("{\"binary_key\":" + columns.stream().anyMatch(it -> it.name().equals("key") && it.binary()) + "}\n");
        while (rows.next()) {
            StringJoiner row = new StringJoiner(",", "{", "}\n");
            for (Column column : columns) {
                String value = field(rows, column);
                if (value != null) {
                    row.add(quoted(column.name()) + ":" + value);
                }
            }
            out.write(row.toString());
        }
    }

    /** Returns a column of the current row as JSON, or null. */
    private static String field(ResultSet rows, Column column) throws SQLException {
        int at = column.at();
        if (column.document()) {
            String text = rows.getString(at);
            return text == null ? null : text.replace('\n', ' ').replace('\r', ' ');
        }
        if (column.binary()) {
            return json(rows.getBytes(at));
        }
        return switch (column.type()) {
            case Types.DATE, Types.TIME, Types.CLOB, Types.NCLOB, Types.SQLXML -> json(rows.getString(at));
            case Types.TIMESTAMP, Types.TIMESTAMP_WITH_TIMEZONE -> {
                Timestamp time = rows.getTimestamp(at);
                yield json(time == null ? rows.getString(at) : time); // such as 0000-00-00
            }
            default -> {
                Object value = rows.getObject(at);
                // A driver may take any TINYINT(1) for a boolean.
                boolean number = Boolean.TRUE.equals(value) && rows.getString(at).matches("-[0-9]+|[2-9]|[1-9][0-9]+");
                yield number ? rows.getString(at) : json(value);
            }
        };
    }

    private static String json(Object value) throws SQLException {
        if (value == null) {
            return null;
        } else if (value instanceof BigDecimal decimal) {
            return decimal.toPlainString();
        } else if (value instanceof Number number) {
            return Double.isFinite(number.doubleValue()) ? number.toString() : quoted(number.toString());
        } else if (value instanceof Boolean) {
            return value.toString();
        } else if (value instanceof byte[] bytes) {
            return quoted(Base64.getEncoder().encodeToString(bytes));
        } else if (value instanceof Timestamp time) {
            return json(time.toLocalDateTime());
        } else if (value instanceof OffsetDateTime time) {
            return json(time.withOffsetSameInstant(ZoneOffset.UTC).toLocalDateTime());
        } else if (value instanceof LocalDateTime time) {
            return quoted(TIME.format(time));
        } else if (value instanceof java.sql.Array array) {
            return json(array.getArray());
        } else if (value instanceof Struct struct) {
            return json(struct.getAttributes());
        } else if (value instanceof Collection<?> items) {
            return json(items.toArray());
        } else if (value instanceof Map<?, ?> map) {
            StringJoiner members = new StringJoiner(",", "{", "}");
            for (Map.Entry<?, ?> each : map.entrySet()) {
                members.add(quoted(String.valueOf(each.getKey())) + ":" + json(each.getValue()));
            }
            return members.toString();
        } else if (value.getClass().isArray()) {
            StringJoiner items = new StringJoiner(",", "[", "]");
            for (int at = 0; at < Array.getLength(value); at++) {
                items.add(json(Array.get(value, at)));
            }
            return items.toString();
        }
        return quoted(value.toString());
    }

    private static String quoted(String text) {
        StringBuilder made = new StringBuilder("\"");
        for (char each : text.toCharArray()) {
            if (each < ' ') {
                made.append(String.format("\\u%04x", (int) each));
            } else {
                made.append(each == '"' || each == '\\' ? "\\" : "").append(each);
            }
        }
        return made.append('"').toString();
    }
}
