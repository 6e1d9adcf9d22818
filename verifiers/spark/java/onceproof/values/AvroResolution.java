package onceproof.values;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiPredicate;
import org.apache.avro.Schema;
import org.apache.avro.Schema.Field;
import org.apache.avro.Schema.Type;
import org.apache.avro.io.EncoderFactory;
import org.apache.avro.io.parsing.ResolvingGrammarGenerator;
import org.apache.avro.util.internal.Accessor;

/**
 * Avro's schema resolution: which part of the reader's schema a part of the writer's is read as. Methods throw
 * DecodeException if there is none. As in Avro's Java library, the name of a record matters only in a union.
 */
final class AvroResolution {
    /** In the order in which they choose the branch of a union. */
    private static final List<BiPredicate<Schema, Schema>> MATCHES = List.of(
        (writer, reader) -> sameKind(writer, reader) && (writer.getFullName().equals(reader.getFullName())
            || reader.getAliases().contains(writer.getFullName())),
        (writer, reader) -> sameKind(writer, reader) && writer.getName().equals(reader.getName()),
        (writer, reader) -> promotes(writer.getType(), reader.getType()));

    private final Map<List<Schema>, Fields> records = new ConcurrentHashMap<>();

    /**
     * `targets` has the reader's field for each of the writer's, or null. `defaults` has the encoded default of each of
     * the reader's fields that the writer lacks, and null for the others.
     */
    record Fields(Field[] targets, byte[][] defaults) {}

    /** Returns the reader's type, or its branch, for a type of the writer that is not a union. */
    static Schema match(Schema writer, Schema reader) {
        if (reader.isUnion()) {
            for (BiPredicate<Schema, Schema> matches : MATCHES) {
                for (Schema branch : reader.getTypes()) {
                    if (matches.test(writer, branch)) {
                        return branch;
                    }
                }
            }
        } else if (sameKind(writer, reader) || promotes(writer.getType(), reader.getType())) {
            return reader;
        }
        throw new DecodeException(
            "the writer's " + writer.getFullName() + " cannot be read as the declared schema's " + reader.getFullName());
    }

    private static boolean sameKind(Schema writer, Schema reader) {
        return writer.getType() == reader.getType()
            && (writer.getType() != Type.FIXED || writer.getFixedSize() == reader.getFixedSize());
    }

    private static boolean promotes(Type writer, Type reader) {
        return switch (reader) {
            case LONG -> writer == Type.INT;
            case FLOAT -> writer == Type.INT || writer == Type.LONG;
            case DOUBLE -> writer == Type.INT || writer == Type.LONG || writer == Type.FLOAT;
            case STRING -> writer == Type.BYTES;
            case BYTES -> writer == Type.STRING;
            default -> false;
        };
    }

    /** Returns the type whose logical type applies. If both have one, the writer knows the unit or the scale. */
    static Schema meaning(Schema writer, Schema reader) {
        boolean both = writer != reader && writer.getProp("logicalType") != null && reader.getProp("logicalType") != null;
        return both ? writer : reader;
    }

    static String symbol(String written, Schema reader) {
        if (reader.hasEnumSymbol(written)) {
            return written;
        }
        if (reader.getEnumDefault() == null) {
            throw new DecodeException(
                "the declared schema's " + reader.getFullName() + " has no symbol " + written + " and no default");
        }
        return reader.getEnumDefault();
    }

    Fields fields(Schema writer, Schema reader) {
        return records.computeIfAbsent(List.of(writer, reader), absent -> {
            Fields found = new Fields(new Field[writer.getFields().size()], new byte[reader.getFields().size()][]);
            for (Field field : reader.getFields()) {
                Field written = writer.getField(field.name());
                for (String alias : field.aliases()) {
                    written = written == null && reader.getField(alias) == null ? writer.getField(alias) : written;
                }
                if (written == null || found.targets[written.pos()] != null) {
                    found.defaults[field.pos()] = encodedDefault(field);
                } else {
                    found.targets[written.pos()] = field;
                }
            }
            return found;
        });
    }

    private static byte[] encodedDefault(Field field) {
        if (!field.hasDefaultValue()) {
            throw new DecodeException("the writer has no field " + field.name() + ", and the declared schema no default");
        }
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try {
            ResolvingGrammarGenerator.encode(
                EncoderFactory.get().directBinaryEncoder(bytes, null), field.schema(), Accessor.defaultValue(field));
        } catch (IOException | RuntimeException error) {
            throw DecodeException.of("the declared default of the field " + field.name(), error);
        }
        return bytes.toByteArray();
    }
}
