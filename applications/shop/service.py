"""The life of a program: its workers run in threads until SIGTERM or Ctrl-C."""

import argparse
import logging
import signal
import sys
import threading
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from typing import TypeVar

Worker = Callable[[], None]
Variant = TypeVar("Variant")

stopping = threading.Event()


def start() -> None:
    """Set up logging, and make SIGTERM and Ctrl-C a clean exit."""
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    for signal_number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(signal_number, lambda *_: sys.exit(0))


def run(*workers: Worker) -> None:
    """Run the workers until a signal comes or one of them crashes. Each must return once `stopping` is set."""
    with ThreadPoolExecutor(max_workers=len(workers)) as threads:
        try:
            running = [threads.submit(worker) for worker in workers]
            finished: set[Future[None]] = set()
            while not finished:
                # Wake up now and then, since only this thread runs signal handlers.
                finished = wait(running, timeout=0.2, return_when=FIRST_COMPLETED).done
            finished.pop().result()
        finally:
            stopping.set()


def repeat(step: Callable[[], None], *, pause_s: float) -> None:
    """Call `step` until the program stops. A step that fails is logged and tried again."""
    while not stopping.wait(pause_s):
        try:
            step()
        except Exception as error:
            logging.warning("%s failed: %r", step.__name__, error)
            stopping.wait(0.25)


def choose_variant(variants: dict[str, Variant]) -> Variant:
    """The variant that the command line names."""
    parser = argparse.ArgumentParser()
    parser.add_argument("variant", choices=variants)
    return variants[parser.parse_args().variant]
