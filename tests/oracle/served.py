"""Each replica of a compacted partition gives a read_committed consumer what the log as it was written does."""

from onceproof.harness.record.snapshot import AS_WRITTEN


def judge(case):
    _indexes(case)
    for each in case.run.compacted:
        place = case.own(each["topic"]), each["partition"]
        logs = {broker: _log(case.run.at_rest, each, broker) for broker in (AS_WRITTEN, *each["isr"])}
        whole = logs.pop(AS_WRITTEN)
        if sum(batch["records"] for batch, _ in whole) < each["high_watermark"] - each["start"]:
            case.wonder("indeterminate", "not-kept", f"{place[0]}/{place[1]}")
            continue
        truth, right = {batch["first"]: end for batch, end in whole}, _last(whole)
        for log in logs.values():
            stuck = [batch for batch, end in log if end is None and truth[batch["first"]] is not None]
            for producer in {batch["producer_id"] for batch in stuck}:
                case.add("hung-transaction", *place, min(it["first"] for it in stuck if it["producer_id"] == producer))
            for batch, end in log:
                if end == "commit" and truth[batch["first"]] == "abort" and batch["records"]:
                    case.add("aborted-read", *place, batch["first"])
            own = _last([(batch, truth[batch["first"]] if end != "abort" else end) for batch, end in log])
            for key, record in right.items():
                mine = own.get(key)
                if record["digest"] is not None and mine != record:
                    case.add("lost", *place, record["offset"])
                elif record["digest"] is None and mine is not None and mine["digest"] is not None:
                    case.add("returned-key", *place, mine["offset"])


def _indexes(case):
    for replica in case.run.indexed:
        own = [
            it for it in case.run.index_entries if all(it[k] == replica[k] for k in ("topic", "partition", "broker"))
        ]
        for batch, end in _log(case.run.at_rest or case.run.batches, replica, replica["broker"]):
            later = [it for it in own if it["producer_id"] == batch["producer_id"] and batch["last"] <= it["marker"]]
            place = case.own(replica["topic"]), replica["partition"], batch["first"]
            if batch["records"] and end == "abort" and not any(it["found_from"] <= batch["last"] for it in later):
                case.add("aborted-read", *place)
            if batch["records"] and end == "commit" and any(it["first"] <= batch["last"] for it in later):
                case.add("lost", *place)


def _log(batches, partition, broker):
    """Return the batches, each with the kind of the marker that ends it in this replica."""
    place = partition["topic"], partition["partition"], broker
    rows = [row for row in batches if (row["topic"], row["partition"], row["broker"]) == place]
    found, following = [], {}
    for row in sorted(rows, key=lambda row: -row["first"]):
        if row["control"] in ("commit", "abort"):
            following[row["producer_id"]] = row["control"]
        found.append(
            (
                row,
                "marker" if row["control"] else following.get(row["producer_id"]) if row["transactional"] else "commit",
            )
        )
    return found[::-1]


def _last(log):
    return {record["key"]: record for batch, end in log if end == "commit" for record in batch["contents"]}
