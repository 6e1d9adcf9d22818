"""Tell JSON from other text."""

from onceproof.workloads.load_files.fields import DECODER


def is_json(text: str) -> bool:
    """Return whether a text is one JSON value. One that is too deep to parse counts, so that its depth is refused."""
    try:
        DECODER.decode(text)
    except ValueError:
        return False
    except RecursionError:
        return True
    return True


def is_document(text: str) -> bool:
    """Return whether a text is one JSON object or array."""
    return text.lstrip().startswith(("{", "[")) and is_json(text)


def document_end(text: str) -> int:
    """Return the end of the object or array with which a text begins; 0 if it begins with none."""
    try:
        return DECODER.raw_decode(text)[1] if text.startswith(("{", "[")) else 0
    except (ValueError, RecursionError):
        return 0
