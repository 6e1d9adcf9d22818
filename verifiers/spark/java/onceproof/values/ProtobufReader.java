package onceproof.values;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.DescriptorProtos.FileDescriptorProto;
import com.google.protobuf.DescriptorProtos.FileDescriptorSet;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.DescriptorValidationException;
import com.google.protobuf.Descriptors.EnumValueDescriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.Message;
import java.io.IOException;
import java.math.BigInteger;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import onceproof.values.Values.*;

/** Reads Protobuf messages by a FileDescriptorSet. Fields that the schema lacks become the field {@link #UNKNOWN}. */
final class ProtobufReader implements Decoder.Reader {
    private static final String UNKNOWN = "(unknown fields)";
    private static final long SECONDS_MIN = -62_135_596_800L, SECONDS_MAX = 253_402_300_799L; // the years 1 to 9999

    private final FileDescriptor lastFile;
    private final Descriptor declared;

    /** Without a message name, each payload begins with Confluent's message indexes into the last file of the set. */
    ProtobufReader(String base64, String messageName) throws IOException, DescriptorValidationException {
        Map<String, FileDescriptor> files = new HashMap<>();
        Map<String, Descriptor> messages = new HashMap<>();
        FileDescriptor file = null;
        FileDescriptorSet set = FileDescriptorSet.parseFrom(Base64.getDecoder().decode(base64));
        for (FileDescriptorProto proto : set.getFileList()) {
            FileDescriptor[] imports = proto.getDependencyList().stream()
                .map(name -> Objects.requireNonNull(files.get(name), "the import " + name + " is missing"))
                .toArray(FileDescriptor[]::new);
            FileDescriptorProto.Builder strict = proto.toBuilder();
            strict.getOptionsBuilder().setJavaStringCheckUtf8(true); // else proto2 replaces invalid UTF-8
            file = FileDescriptor.buildFrom(strict.build(), imports);
            files.put(file.getName(), file);
            index(file.getMessageTypes(), messages);
        }
        lastFile = Objects.requireNonNull(file, "it has no file");
        declared = messageName == null ? null
            : Objects.requireNonNull(messages.get(messageName), "no message " + messageName);
    }

    private static void index(List<Descriptor> types, Map<String, Descriptor> byName) {
        for (Descriptor type : types) {
            byName.put(type.getFullName(), type);
            index(type.getNestedTypes(), byName);
        }
    }

    @Override
    public Object read(byte[] payload) {
        try {
            CodedInputStream input = CodedInputStream.newInstance(payload);
            Message message = DynamicMessage.parseFrom(declared != null ? declared : indexedType(input), input);
            input.checkLastTagWas(0);
            return message(message);
        } catch (IOException | RuntimeException error) {
            throw DecodeException.of("invalid Protobuf", error);
        }
    }

    private Descriptor indexedType(CodedInputStream input) throws IOException {
        long count = input.readSInt64();
        if (count < 0) {
            throw new DecodeException("negative number of message indexes");
        }
        Descriptor type = null;
        for (long level = 0; level < Math.max(count, 1); level++) {
            long index = count == 0 ? 0 : input.readSInt64(); // no index stands for the first message
            List<Descriptor> types = type == null ? lastFile.getMessageTypes() : type.getNestedTypes();
            if (index < 0 || index >= types.size()) {
                throw new DecodeException("the schema has no message with the index " + index);
            }
            type = types.get((int) index);
        }
        return type;
    }

    private static Object message(Message message) {
        Descriptor type = message.getDescriptorForType();
        ByteString unknown = message.getUnknownFields().toByteString();
        Struct fields = new Struct();
        for (FieldDescriptor field : type.getFields()) {
            if (field.isMapField()) {
                Map<String, Object> entries = new LinkedHashMap<>();
                FieldDescriptor key = field.getMessageType().findFieldByNumber(1);
                FieldDescriptor value = field.getMessageType().findFieldByNumber(2);
                for (Object each : (List<?>) message.getField(field)) {
                    Message entry = (Message) each;
                    entries.put(single(key, entry.getField(key)).toString(), single(value, entry.getField(value)));
                    unknown = unknown.concat(entry.getUnknownFields().toByteString());
                }
                fields.put(field.getName(), entries);
            } else if (field.isRepeated()) {
                List<Object> items = new ArrayList<>();
                ((List<?>) message.getField(field)).forEach(item -> items.add(single(field, item)));
                fields.put(field.getName(), items);
            } else {
                boolean absent = field.hasPresence() && !message.hasField(field);
                fields.put(field.getName(), absent ? null : single(field, message.getField(field)));
            }
        }
        if (!unknown.isEmpty()) {
            fields.put(UNKNOWN, new Bytes(unknown.toByteArray()));
            return fields;
        }
        return wellKnown(type.getFullName(), fields);
    }

    private static Object wellKnown(String name, Struct fields) {
        return switch (name) {
            case "google.protobuf.Timestamp" -> timestamp(fields);
            case "google.protobuf.DoubleValue", "google.protobuf.FloatValue", "google.protobuf.Int64Value",
                "google.protobuf.UInt64Value", "google.protobuf.Int32Value", "google.protobuf.UInt32Value",
                "google.protobuf.BoolValue", "google.protobuf.StringValue",
                "google.protobuf.BytesValue" -> fields.get("value");
            default -> fields;
        };
    }

    /** A timestamp outside the range of its specification stays a message, so that it equals no valid one. */
    private static Object timestamp(Struct fields) {
        long seconds = ((Number) fields.get("seconds")).longValue(), nanos = ((Number) fields.get("nanos")).longValue();
        boolean valid = seconds >= SECONDS_MIN && seconds <= SECONDS_MAX && nanos >= 0 && nanos < 1_000_000_000;
        return valid ? new Time(Instant.ofEpochSecond(seconds, nanos), Time.Kind.INSTANT, null) : fields;
    }

    private static Object single(FieldDescriptor field, Object value) {
        return switch (field.getType()) {
            case MESSAGE, GROUP -> message((Message) value);
            case ENUM -> symbol((EnumValueDescriptor) value);
            case BYTES -> new Bytes(((ByteString) value).toByteArray());
            case UINT32, FIXED32 -> BigInteger.valueOf(Integer.toUnsignedLong((Integer) value));
            case UINT64, FIXED64 -> new BigInteger(Long.toUnsignedString((Long) value));
            case INT32, SINT32, SFIXED32, INT64, SINT64, SFIXED64 -> BigInteger.valueOf(((Number) value).longValue());
            case FLOAT, DOUBLE, BOOL, STRING -> value;
        };
    }

    /** The name of an enum's value, or its number if the schema has no name for it. */
    private static Object symbol(EnumValueDescriptor value) {
        boolean named = value.getType().findValueByNumber(value.getNumber()) != null;
        return named ? value.getName() : BigInteger.valueOf(value.getNumber());
    }
}
