"""Give a program that has failed other settings, if those that we chose may be the reason.

KAFKA_BROKERS=kafka:9092      {bootstrap}, which is a list      and then localhost:9092
DB_PORT=5432                  {database_port}, with one user    and then 5432, where its users are created
its inputs                    four partitions                   and then one
"""

import re
from collections.abc import Collection
from dataclasses import replace

from onceproof.suite.drafting import built_in_database
from onceproof.suite.drafting.built_in_database import NeedsOtherStart
from onceproof.suite.drafting.start import USUAL_PORTS, Start

_UNKNOWN_LOGIN = re.compile(r'\b(?:role|database) \\?"[^"]+" does not exist')


def check_brokers(start: Start, busy_ports: Collection[int]) -> None:
    """Raise NeedsOtherStart if a program that has reached no broker got a list in place of its one address."""
    port = next((port for port in USUAL_PORTS if port not in busy_ports), None)
    if start.had_one_broker and start.port is None and port is not None:
        with_one = start.changed(lambda text: text.replace("{bootstrap}", f"localhost:{port}"))
        says = f"the program did not connect when it got several bootstrap servers; it will get only localhost:{port}"
        raise NeedsOtherStart(says, replace(with_one, port=port))


def check_login(start: Start, printed: str) -> None:
    """Raise NeedsOtherStart if a program has a user or a database built in, which the run's database has not."""
    refused = _UNKNOWN_LOGIN.search(printed)
    is_by_port = start.names("database_port") and not start.names("database")
    if refused and is_by_port and built_in_database.can_provide(start):
        says = f"the program could not log in: {refused[0]}; it will get a PostgreSQL that accepts its login"
        raise NeedsOtherStart(says, built_in_database.in_place_of_database_port(start))


def check_partitions(start: Start, uncommitted: Collection[str]) -> None:
    """Raise NeedsOtherStart if a program that has committed the samples leaves these topics `uncommitted` later."""
    if uncommitted and not start.unpartitioned:
        says = f"it does not commit all partitions of {', '.join(uncommitted)}, which gets only one now"
        raise NeedsOtherStart(says, replace(start, unpartitioned=tuple(uncommitted)))
