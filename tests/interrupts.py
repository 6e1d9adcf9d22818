"""Run a command that needs time to clean up after Ctrl-C, where `subprocess.run` would kill it almost at once."""

import subprocess
import sys

CLEAN_UP_S = 120
INTERRUPTED = 130


def exit_with(main):
    """Exit with the status of a command that runs tests and can be resumed."""
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.stderr.write("interrupted: the same command continues with the tests that have not passed\n")
        sys.exit(INTERRUPTED)


def status_of(command, clean_up_s=CLEAN_UP_S, **options):
    """Return the exit status. After Ctrl-C, which the command gets too, raise KeyboardInterrupt once it has ended."""
    child = subprocess.Popen(command, **options)
    try:
        return child.wait()
    except KeyboardInterrupt:
        try:
            child.wait(clean_up_s)
        except subprocess.TimeoutExpired:
            sys.stderr.write(f"{command[0]}: killed, because it was still running {clean_up_s} s after Ctrl-C\n")
        finally:
            child.kill()
            child.wait(10)
        raise
