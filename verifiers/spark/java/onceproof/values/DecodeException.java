package onceproof.values;

/** Bytes are not in the declared format. The message is one line. */
final class DecodeException extends RuntimeException {
    private static final long serialVersionUID = 1;
    private static final int MESSAGE_MAX = 200;

    DecodeException(String message) {
        super(oneLine(message), null, false, false);
    }

    static DecodeException of(String what, Exception cause) {
        String message = cause.getMessage();
        return new DecodeException(what + ": " + (message == null ? cause.getClass().getSimpleName() : message));
    }

    private static String oneLine(String message) {
        String line = message.replaceAll("[\\s\\p{Cc}\\u2028\\u2029]+", " ").strip();
        return line.length() > MESSAGE_MAX ? line.substring(0, MESSAGE_MAX) + "..." : line;
    }
}
