"""The encodings in which editors save text: UTF-8, with or without a byte order mark, and UTF-16 with one."""

import codecs
import io

HEAD_BYTES = 4
ALLOWED = "UTF-8, or UTF-16 with a byte order mark"


def detected(head: bytes) -> str:
    """Return the codec for a text that begins with these `HEAD_BYTES`. The codec drops the byte order mark.

    Raises ValueError for UTF-32, and for UTF-16 without a mark, which would otherwise pass as UTF-8 with null bytes.
    """
    if head.startswith((codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE)):
        raise ValueError(f"the text is UTF-32; allowed: {ALLOWED}")
    if head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return "utf-16"
    if 0 in head[:2]:
        raise ValueError(f"the text begins with a null byte, as UTF-16 without a mark does; allowed: {ALLOWED}")
    return "utf-8-sig" if head.startswith(codecs.BOM_UTF8) else "utf-8"


def decoded(data: bytes) -> str:
    """Return the text of a file, with each line break as a line feed, as `Path.read_text` has it.

    Raises ValueError when it is in another encoding.
    """
    codec = detected(data[:HEAD_BYTES])
    try:
        text = data.decode(codec)
    except UnicodeDecodeError as error:
        line = error.object[: error.start].decode(codec, "replace").count("\n") + 1
        name = codec.removesuffix("-sig").upper()
        raise ValueError(f"line {line} is not {name}; allowed: {ALLOWED}") from None
    return io.StringIO(text, newline=None).read()
