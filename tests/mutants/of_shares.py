"""Mutants of a share group: what brokers deliver, confirm and store of the last records of an input partition."""

from copy import deepcopy

from tests.mutants.catalogue import SHARE, mutant

FETCH, ACKNOWLEDGE = 78, 79
RELEASE, REJECT = 2, 3
AVAILABLE, ARCHIVED = 0, 4
NOT_LEADER = 6


class Last:
    """The last delivery of input/0: its `fetch` with what that `got`, its `accept`, and the `states` that store it."""

    def __init__(self, run):
        self.run = run
        self.fetch, self.got = [
            (row, each) for row in run.requests for it in _results(row) for each in it.get("acquiredRecords", ())
        ][-1]
        self.accept = [row for row in run.requests if row["api"] == ACKNOWLEDGE and _results(row)][-1]
        stored = [each for each in run.share_states if each["partition"] == 0]
        self.states = [each for each in stored if each["offset"] == stored[-1]["offset"]]
        self.epoch = stored[0]["state_epoch"]
        self.offsets = range(self.got["firstOffset"], self.got["lastOffset"] + 1)
        self.places = {("input", 0, each) for each in self.offsets}
        assert [(each["first"], each["last"] + 1) for each in self.states] == [(self.offsets[0], self.offsets.stop)]

    def deliver(self, at, answered=None, *, broker=None, offsets=None):
        """Give the records to another member, too."""
        row, offsets = deepcopy(self.fetch), offsets or self.offsets
        link = f"lane2->{broker or row['link'].rpartition('>')[2]}"
        row |= {"at": at, "answered": answered or at + 0.0001, "worker": 1, "link": link, "connection": 99}
        row["request"] |= {"memberId": "another", "topics": []}
        [result] = _results(row)
        result["acquiredRecords"] = [{"firstOffset": offsets[0], "lastOffset": offsets[-1], "deliveryCount": 2}]
        row["response"]["responses"][0]["partitions"] = [result]
        self.run.requests.append(row)
        return self.places

    def after_the_accept(self, **more):
        return self.deliver(self.accept["answered"] + 0.5, **more)

    def before_the_accept(self, **more):
        return self.deliver((self.fetch["answered"] + self.accept["at"]) / 2, **more)

    def store(self, **columns):
        """Add a state without batches."""
        last, empty = self.states[-1], dict.fromkeys(("first", "last", "state", "deliveries"))
        later = {"offset": last["offset"] + 1000, "timestamp_ms": last["timestamp_ms"] + 2000}
        self.run.share_states.append({**last, **empty, **later, **columns})

    def answer(self, kind=None, *, stored, deliveries=1):
        """Let the member write nothing, and acknowledge in another way or not at all."""
        for row in [self.run.made_of(0, each) for each in self.offsets]:
            self.run.remove_output(row)
        if kind is None:
            self.run.requests.remove(self.accept)
        else:
            self.accept["request"]["topics"][0]["partitions"][0]["acknowledgementBatches"][0]["acknowledgeTypes"] = [
                kind
            ]
        self.got["deliveryCount"] = deliveries
        self.states[0] |= {"state": stored, "deliveries": deliveries}


def _results(row):
    topics = (row["response"] or {}).get("responses", ())
    return [each for topic in topics for each in topic["partitions"] if each["partitionIndex"] == 0]


def _aborted(run):
    first = next(each["first"] for each in run.log("input", 0) if each["fate"] == "aborted")
    return range(first, first + 1)


@mutant(SHARE)
def accepted_and_delivered_again(run):
    """The leader delivers records to a fetch that began after it had confirmed their accept."""
    return {"accepted-redelivery": Last(run).after_the_accept()}


@mutant(SHARE)
def delivered_to_an_earlier_fetch(run):
    """Harmless: a fetch that began before the accept was confirmed gets the records."""
    last = Last(run)
    last.deliver(last.accept["answered"] - 0.0001, last.accept["answered"] + 0.5)
    return {}


@mutant(SHARE)
def delivered_after_an_accept_without_an_answer(run):
    """Harmless: the accept got no answer, and the records are delivered again."""
    last = Last(run)
    last.after_the_accept()
    last.accept |= {"answered": None, "response": None}
    return {}


@mutant(SHARE)
def delivered_after_a_refused_accept(run):
    """Harmless: the accept was answered with an error, and the records are delivered again."""
    last = Last(run)
    last.after_the_accept()
    _results(last.accept)[0]["errorCode"] = NOT_LEADER
    return {}


@mutant(SHARE)
def delivered_again_by_a_deposed_leader(run):
    """Harmless: a broker that confirms nothing, and so may not know of its successor, delivers accepted records."""
    Last(run).after_the_accept(broker="broker9")
    return {}


@mutant(SHARE)
def locks_overlap(run):
    """Records are delivered to a second member while the first one holds them."""
    return {"lock-overlap": Last(run).before_the_accept()}


@mutant(SHARE)
def delivered_after_the_lock(run):
    """Harmless: the second member gets the records when the locks of the first one have expired."""
    last = Last(run)
    last.before_the_accept()
    last.fetch["response"]["acquisitionLockTimeoutMs"] = 0
    return {}


@mutant(SHARE)
def delivered_after_the_session(run):
    """Harmless: the second member gets the records when the share session of the first one may have ended."""
    last = Last(run)
    last.before_the_accept()
    for row in run.requests:
        if row["at"] > last.fetch["at"] and row["link"] == last.fetch["link"] and row["connection"] != 99:
            row["connection"] += 100
    return {}


@mutant(SHARE)
def delivered_by_the_next_leader(run):
    """Harmless: another broker delivers the records, since locks are not stored."""
    Last(run).before_the_accept(broker="broker9")
    return {}


@mutant(SHARE)
def aborted_record_delivered(run):
    """A group with read_committed gets a record of an aborted transaction."""
    Last(run).after_the_accept(offsets=_aborted(run))
    return {"aborted-read": {("input", 0, _aborted(run)[0])}}


@mutant(SHARE, alone=True)
def aborted_record_delivered_as_wanted(run):
    """Harmless: a group with read_uncommitted gets a record of an aborted transaction, and writes nothing for it."""
    Last(run).after_the_accept(offsets=_aborted(run))
    for each in run.events:
        each |= {"isolation": "read_uncommitted"} if "isolation" in each else {}
    return {}


@mutant(SHARE)
def start_offset_goes_back(run):
    """A state is stored with a lower start offset, in the same state epoch."""
    Last(run).store(start_offset=2)
    return {"state-regression": {("input", 0, 2)}}


@mutant(SHARE)
def start_offset_unchanged(run):
    """Harmless: a state is stored that does not say where the group starts."""
    Last(run).store(start_offset=-1)
    return {}


@mutant(SHARE)
def confirmed_accept_not_stored(run):
    """The leader confirms an accept, and the coordinator has not stored it."""
    last = Last(run)
    run.share_states.remove(last.states[0])
    return {"state-regression": last.places}


@mutant(SHARE)
def snapshot_without_an_accept(run):
    """A snapshot of the same state epoch lacks an accept that was confirmed and stored."""
    last = Last(run)
    last.store(state_epoch=last.epoch)
    return {"state-regression": last.places}


def _taken_back_and_stored_again(run, after_ms):
    last = Last(run)
    batch = {name: last.states[0][name] for name in ("first", "last", "state")}
    last.store(**batch | {"state": AVAILABLE}, deliveries=2, timestamp_ms=last.states[0]["timestamp_ms"] + after_ms)
    last.store(**batch, deliveries=3, offset=last.states[0]["offset"] + 1001)
    return last.places


@mutant(SHARE)
def end_taken_back_before_its_confirmed_accept(run):
    """Harmless: a stored end is taken back before the accept is sent that a broker confirms."""
    _taken_back_and_stored_again(run, -2000)
    return {}


@mutant(SHARE)
def end_taken_back_after_its_confirmed_accept(run):
    """The end of a confirmed accept is taken back, although it is stored again later."""
    return {"state-regression": _taken_back_and_stored_again(run, 1000)}


@mutant(SHARE)
def accepted_without_outputs(run):
    """A member accepts records, and has written nothing for them."""
    last = Last(run)
    last.answer(1, stored=last.states[0]["state"])
    return {"lost": last.places}


@mutant(SHARE)
def rejected_without_outputs(run):
    """Harmless: a member rejects records, and has written nothing for them."""
    Last(run).answer(REJECT, stored=ARCHIVED)
    return {}


@mutant(SHARE)
def exhausted_without_outputs(run):
    """Harmless: records are archived after their fifth delivery, without outputs."""
    Last(run).answer(RELEASE, stored=ARCHIVED, deliveries=5)
    return {}


@mutant(SHARE)
def archived_too_early(run):
    """Records are archived after their fourth delivery of five, and nobody has rejected them."""
    last = Last(run)
    last.answer(RELEASE, stored=ARCHIVED, deliveries=4)
    return {"lost": last.places}


@mutant(SHARE, unknown="not been accepted or rejected, nor reached the delivery limit")
def released_and_not_delivered_yet(run):
    """Nothing is asserted: records without outputs were released, and await their next delivery."""
    Last(run).answer(RELEASE, stored=AVAILABLE)
    return {}
