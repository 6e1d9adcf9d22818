"""The process from which Spark forks its Python workers on this machine. It imports what they need, once for all."""

import sys


def main() -> None:
    """Run PySpark's own daemon."""
    # Spark puts archives of PySpark first, which have no compiled files, and are read again for each task.
    sys.path[:] = [entry for entry in sys.path if not entry.endswith((".zip", ".jar"))]
    from importlib import import_module

    from pyspark import daemon

    import_module("onceproof.verifiers.evidence.episode_tasks")
    daemon.manager()  # type: ignore[no-untyped-call]


if __name__ == "__main__":
    main()
