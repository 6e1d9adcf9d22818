"""The record of what a run and its application have created. Nothing else is ever deleted.

A topic is the run's if it did not exist when the run began, and the run created it, or a request of the application
asked for it to be created or wrote to it. On a cluster that others use, writing to it is not enough, and the record is
on disk as well (`cluster/creations.py`).
"""

import threading
from collections.abc import Iterable, Mapping, Sequence
from contextlib import nullcontext, suppress
from typing import Any

from onceproof.harness.base.errors import HarnessError
from onceproof.harness.cluster.admin_api.admin import Admin, AdminError
from onceproof.harness.cluster.admin_api.described import INTERNAL_TOPICS, Partition
from onceproof.harness.cluster.external.creations import Creations
from onceproof.harness.context import prepared_transactions
from onceproof.harness.model.stores.databases import is_sqlite, transaction
from onceproof.harness.record.apis import OFFSET_FETCH

_PRODUCE, _CREATE_TOPICS = 0, 19
_LOCK_TIMEOUT_MS = 10_000


class OwnedResources:
    """The record of one run. It is safe to use from several threads.

    `log_starts` has the ends of the internal topics when the run began. What is below them is of earlier runs, which
    may have had the same topics, group and transactional ids. `seen_topics` are all that `topics` has returned.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._before: frozenset[str] = frozenset()
        self._named: set[str] = set()  # names and ids of topics
        self._groups: set[str] = set()
        self._groups_before: frozenset[str] | None = None  # None without an application
        self._configured: dict[str, list[str]] = {}
        self._tables: list[tuple[str, str]] = []
        self.log_starts: Mapping[Partition, int] = {}
        self.seen_topics: set[str] = set()
        self._creations: Creations | None = None
        self._recorded: set[tuple[str, str]] = set()

    def begin(self, admin: Admin, groups: Iterable[str], creations: Creations | None = None) -> None:
        """Note what exists before an application is started, and which `groups` it is going to use."""
        self._creations = creations
        self._before = frozenset(admin.topics())
        self._groups_before = frozenset(admin.groups())
        self._groups = set(groups) - self._groups_before
        self._record({}, self._groups)
        starts: dict[Partition, int] = {}
        for topic in sorted(self._before.intersection(INTERNAL_TOPICS)):
            with suppress(AdminError) if creations is not None else nullcontext():  # another broker may only list it
                starts |= admin.offsets(
                    [(topic, each) for each in admin.partitions(topic)], "latest", "read_uncommitted"
                )
        self.log_starts = starts

    def existed(self, topic: str) -> bool:
        """Return whether a topic existed when the run began."""
        return topic in self._before

    def group_existed(self, group: str) -> bool:
        """Return whether a group existed when the run began."""
        return group in (self._groups_before or ())

    def _record(self, topics: Mapping[str, str], groups: Iterable[str] = ()) -> None:
        """Write what is new to the disk, if others use the cluster."""
        topics = {name: id_ for name, id_ in topics.items() - self._recorded if name not in self._before}
        self._recorded.update(topics.items())
        if self._creations is not None and (topics or groups):
            self._creations.add(topics, groups)

    def disown(self, topics: Sequence[str]) -> None:
        """Take back topics that somebody else has made in the meantime."""
        with self._lock:
            self._named.difference_update(topics)
        if self._creations is not None:
            self._creations.disown(topics)

    def add(self, topics: Iterable[str]) -> None:
        """Record topics, by name or id."""
        with self._lock:
            named = set(topics)
            self._named |= named
            self._record(dict.fromkeys(named, ""))

    def configured(self, group: str, names: Iterable[str]) -> None:
        """Record settings that a group is given. They outlive the group."""
        self._configured.setdefault(group, []).extend(names)

    def table(self, url: str, name: str, columns: str) -> None:
        """Create a table in the database of a JDBC URL, and record it. Raises HarnessError when it exists."""
        with transaction(url) as cursor:
            cursor.execute(f'CREATE TABLE "{name}" ({columns})')
        self._tables.append((url, name))

    def drop_tables(self) -> None:
        """Drop the tables. Raises HarnessError, after all were tried, when a database refuses or one stays locked."""
        refusals = []
        while self._tables:
            url, name = self._tables.pop()
            try:
                _drop(url, name)
            except HarnessError as error:
                refusals.append(f"the table {name} was not dropped: {error}")
        if refusals:
            raise HarnessError("; ".join(refusals))

    def on_request(self, api: int, body: Mapping[str, Any]) -> None:
        """Record the topics and the group that a request may create."""
        if body.get("groupId") and api != OFFSET_FETCH and self._groups_before is not None:
            with self._lock:
                new = {body["groupId"]} - self._groups_before - self._groups
                self._groups = self._groups | new
                self._record({}, new)
        if api == _CREATE_TOPICS and not body.get("validateOnly"):
            self.add(each["name"] for each in body.get("topics", ()))
        elif api == _PRODUCE and self._creations is None:
            written = {each.get("topic") or each.get("topicId", "") for each in body.get("batches", ())}
            if not written <= self._named:
                self.add(written)

    def topics(self, admin: Admin) -> set[str]:
        """Return the names of the run's topics that exist now."""
        with self._lock:
            named = set(self._named)
        there = admin.topic_names() if named else {}
        found = {name: id_ for id_, name in there.items() if named & {id_, name} and name not in self._before}
        with self._lock:
            self._record(found)
            self.seen_topics.update(found)
        return set(found)

    def record_ids(self, admin: Admin) -> None:
        """Write the ids of the run's topics to the disk, if others use the cluster."""
        if self._creations is not None:
            self.topics(admin)

    def delete(self, admin: Admin) -> None:
        """Delete the topics and groups. Raises AdminError when the topics cannot be deleted."""
        if topics := self.topics(admin):
            admin.delete_topics(topics)
        for group in self._groups:
            with suppress(AdminError):  # it was never joined, or has lost its offsets with the topics and is gone
                admin.delete_group(group)
        while self._configured:
            group, names = self._configured.popitem()
            with suppress(AdminError):  # they were refused
                admin.set_group_config(group, dict.fromkeys(names))
        self._named, self._groups = set(), set()
        if self._creations:
            self._creations.delete(admin)  # what an earlier run could not, and the record


def _drop(url: str, table: str) -> None:
    """Drop a table of the run. A prepared transaction that has used it is the application's, and is rolled back."""
    in_postgresql = not is_sqlite(url)
    if in_postgresql:
        prepared_transactions.roll_back(url, table=table)
    with transaction(url) as cursor:
        if in_postgresql:
            cursor.execute(f"SET LOCAL lock_timeout = {_LOCK_TIMEOUT_MS}")
        cursor.execute(f'DROP TABLE IF EXISTS "{table}"')
