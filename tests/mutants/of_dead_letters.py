"""Mutants of dead letters: a member has given up the last records of a partition, and a broker has copied them."""

from copy import deepcopy

from tests.mutants.catalogue import SHARE, mutant
from tests.mutants.of_shares import ARCHIVED, REJECT, RELEASE, Last

ARCHIVING = 3


class Letters:
    """Each record of the last delivery has one dead letter, which was sent just before its end was stored."""

    def __init__(self, run, answer=REJECT, *, stored=ARCHIVED, deliveries=1):
        self.run, self.last = run, Last(run)
        self.last.answer(answer, stored=stored, deliveries=deliveries)
        self.stored_ms = self.last.states[0]["timestamp_ms"]
        for event in run.events:
            if event["event"] == "share-group-described":
                event |= {"dead_letters": "dlq.input", "copies": True}
        run.dead_letters = []
        for offset in self.last.offsets:
            self.write(offset, self.stored_ms - 20, deliveries=deliveries)
        self.first = run.dead_letters[0]
        self.first_place = {("input", 0, self.first["offset"])}

    def write(self, offset, timestamp_ms, *, deliveries=1):
        state = self.last.states[0]
        sent = next(row for row in self.run.ledger if (row["partition"], row["offset"]) == (0, offset))
        letter = {name: state[name] for name in ("group_id", "topic", "partition")}
        letter |= {"offset": offset, "deliveries": deliveries, "digest": sent["digest"], "timestamp_ms": timestamp_ms}
        self.run.dead_letters.append(letter | {"written_at": f"dlq.input/0 offset {len(self.run.dead_letters)}"})

    def repeat(self, after_ms):
        self.write(self.first["offset"], self.first["timestamp_ms"] + after_ms)
        return self.first_place

    def open_session(self, at, *, broker=None):
        """Let a member open a share session, which delivers nothing."""
        row = deepcopy(self.last.fetch)
        link = f"lane2->{broker or row['link'].rpartition('>')[2]}"
        row |= {"at": at, "answered": at + 0.0001, "worker": 1, "link": link, "connection": 99}
        row["request"] |= {"memberId": "another", "topics": [], "shareSessionEpoch": 0}
        row["response"]["responses"] = []
        self.run.requests.append(row)

    def before_any_fault(self):
        for event in self.run.events:
            if event["event"] == "fault-begins":
                event["at"] += 1_000


def dead_letter_mutant(**keys):
    return mutant(SHARE, alone=True, **keys)


@dead_letter_mutant()
def rejected_with_dead_letters(run):
    """Harmless: rejected records have a dead letter each."""
    Letters(run)
    return {}


@dead_letter_mutant()
def dead_letter_of_a_reject_removed(run):
    """A rejected record is archived without a dead letter."""
    letters = Letters(run)
    run.dead_letters.remove(letters.first)
    return {"dead-letter-lost": letters.first_place}


@dead_letter_mutant()
def dead_letter_at_the_limit_removed(run):
    """A record is archived after its fifth delivery, without a dead letter."""
    letters = Letters(run, RELEASE, deliveries=5)
    run.dead_letters.remove(letters.first)
    return {"dead-letter-lost": letters.first_place}


@dead_letter_mutant()
def dead_letter_of_another_group(run):
    """The only dead letter of a rejected record is that of another group."""
    letters = Letters(run)
    letters.first["group_id"] = "another"
    return {"dead-letter-lost": letters.first_place}


@dead_letter_mutant(unknown="a dead letter")
def dead_letter_still_under_way(run):
    """Nothing is asserted: a record without a dead letter is still being archived."""
    letters = Letters(run, stored=ARCHIVING)
    run.dead_letters.remove(letters.first)
    return {}


@dead_letter_mutant()
def dead_letter_repeated_after_its_end(run):
    """The leader sends a dead letter again after it has stored that the record is archived."""
    return {"dead-letter-repeated": Letters(run).repeat(500)}


@dead_letter_mutant()
def dead_letter_repeated_by_the_next_leader(run):
    """Harmless: a dead letter is sent again after its end was stored, but another leader has read the state before."""
    letters = Letters(run)
    letters.last.store(leader_epoch=99, timestamp_ms=letters.stored_ms + 100)
    letters.repeat(500)
    return {}


@dead_letter_mutant()
def dead_letter_repeated_after_a_new_session(run):
    """Harmless: a dead letter is sent again after its end was stored, but its leader got a new session before that."""
    letters = Letters(run)
    letters.open_session(letters.last.fetch["answered"])
    letters.repeat(500)
    return {}


@dead_letter_mutant()
def dead_letter_repeated_after_sessions_that_explain_nothing(run):
    """A dead letter is sent again, and new sessions were opened only at another broker or after its end was stored."""
    letters = Letters(run)
    letters.open_session(letters.last.fetch["answered"], broker="broker9")
    letters.open_session(letters.last.accept["answered"] + 0.2)
    return {"dead-letter-repeated": letters.repeat(500)}


@dead_letter_mutant()
def dead_letter_retried_under_a_fault(run):
    """Harmless: after a fault has begun, a dead letter is sent again before its end is stored."""
    Letters(run).repeat(10)
    return {}


@dead_letter_mutant()
def dead_letter_doubled_without_a_fault(run):
    """Before any fault, a dead letter is sent twice within milliseconds."""
    letters = Letters(run)
    letters.before_any_fault()
    return {"dead-letter-repeated": letters.repeat(10)}


@dead_letter_mutant()
def dead_letter_retried_after_a_time_out(run):
    """Harmless: before any fault, a dead letter is sent again after four seconds, and before its end is stored."""
    letters = Letters(run)
    letters.before_any_fault()
    letters.first["timestamp_ms"] -= 4_000
    letters.repeat(4_000)
    return {}


@dead_letter_mutant()
def dead_letter_of_an_accepted_record(run):
    """A record that was accepted at its first delivery has a dead letter."""
    letters = Letters(run)
    accepted = min(row["offset"] for row in run.ledger if row["partition"] == 0)
    letters.write(accepted, letters.stored_ms)
    return {"dead-letter-wrong": {("input", 0, accepted)}}


@dead_letter_mutant()
def dead_letter_with_another_value(run):
    """A dead letter has another value than its record."""
    letters = Letters(run)
    letters.first["digest"] += 1
    return {"dead-letter-wrong": letters.first_place}


@dead_letter_mutant()
def dead_letter_without_a_copy(run):
    """Harmless: a dead letter has only its headers."""
    Letters(run).first["digest"] = None
    return {}
