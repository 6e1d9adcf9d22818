package onceproof.values;

import com.fasterxml.jackson.databind.JsonNode;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;
import onceproof.values.Values.*;
import org.apache.spark.sql.Row;

/** Compares outputs with the rows of a model, column by column. */
final class ModelComparison {
    private final List<Locator> locators = new ArrayList<>();
    private final Decoder key;
    private final Decoder value;
    private final Differences differences;

    ModelComparison(JsonNode settings) {
        settings.get("locators").forEach(each -> locators.add(Locator.of(each)));
        key = new Decoder(settings.get("key"));
        value = new Decoder(settings.get("value"));
        Equality equality = new Equality(settings.get("tolerance").decimalValue());
        List<String> columns = locators.stream().map(Locator::column).toList();
        differences = new Differences(columns, equality::same, settings.get("repeats").asBoolean());
    }

    List<Row> compare(List<?> expected, List<?> actual) {
        List<Object[]> rows = expected.stream().filter(Objects::nonNull).map(each -> row((Row) each)).toList();
        List<Object[]> outputs = actual.stream().map(each -> each == null ? null : output((Row) each)).toList();
        return differences.find(rows, outputs, rows.size() > 1 ? hash(rows, outputs) : values -> 0);
    }

    private Object[] row(Row row) {
        return locators.stream().map(locator -> SparkValues.of(row.getAs(locator.column()))).toArray();
    }

    private Object[] output(Row record) {
        Locator.Output output = new Locator.Output(record, key, value);
        return locators.stream().map(locator -> locator.find(output)).toArray();
    }

    /** Hashes the columns in which equal values are identical: integers, and text that is compared with text. */
    private ToIntFunction<Object[]> hash(List<Object[]> rows, List<Object[]> outputs) {
        List<Integer> integers = new ArrayList<>(), texts = new ArrayList<>();
        for (int column = 0; column < locators.size(); column++) {
            if (all(rows, column, each -> each instanceof BigInteger)
                && all(outputs, column, each -> !(each instanceof Selection || each instanceof Variant))) {
                integers.add(column);
            } else if (all(rows, column, each -> each instanceof Text)
                && all(outputs, column,
                    each -> each instanceof Text || each instanceof String || each instanceof Unreadable)) {
                texts.add(column);
            }
        }
        return values -> {
            int hash = 0;
            for (int column : integers) {
                Object each = values[column] instanceof Document document ? document.value() : values[column];
                BigDecimal number = Scalars.exact(Scalars.number(each));
                hash = 31 * hash + (number == null ? 0 : number.stripTrailingZeros().hashCode());
            }
            for (int column : texts) {
                hash = 31 * hash + Objects.hashCode(Scalars.string(values[column]));
            }
            return hash;
        };
    }

    private static boolean all(List<Object[]> rows, int column, Predicate<Object> test) {
        return rows.stream().allMatch(row -> row == null || row[column] == null || test.test(row[column]));
    }
}
