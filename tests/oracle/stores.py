"""The history of a store: each file and batch once, each acknowledged commit there, each file as it was committed."""

from datetime import datetime


def judge(case):
    history = case.run.store_history
    if not history:
        return
    commits = [row for row in history if row["entry"] == "commit"]
    paths = {
        (entry, commit["commit"]): [r for r in history if (r["entry"], r.get("commit")) == (entry, commit["commit"])]
        for entry in ("added", "removed")
        for commit in commits
    }
    _twice(case, commits, paths)
    _gone(case, commits, paths)
    for row in history:
        if row["entry"] == "damaged":
            case.add("corrupted", "output", 0, int(row["commit"]))
        if row["entry"] == "unconfirmed":
            case.wonder("indeterminate", "unconfirmed", row["path"])


def damaged(case):
    return any(row["entry"] == "damaged" for row in case.run.store_history)


def _requests(case):
    """Each request to commit, with when it was applied and acknowledged, if it was."""
    found = {}
    for event in case.run.events:
        if event["event"] == "store-commit-sent":
            found[event["number"]] = dict(event)
        elif event["event"].startswith("store-commit-") and event["status"] == 200:
            found[event["number"]][event["event"].removeprefix("store-commit-")] = event["at"]
    return [each for each in found.values() if "delivered" in each]


def _twice(case, commits, paths):
    """`needs` has for each file that was added the files that must be live for all of its rows to be in the table."""
    needs, batches, listed = {}, set(), {each["commit"] for each in commits}
    if case.run.store_history[0]["entry"] == "expired":
        unanswered = (each for each in _requests(case) if "answered" not in each and each["id"] not in listed)
        needs = {path: {path} for each in unanswered for path in each["files"]}
    for commit in commits:
        added, removed = paths["added", commit["commit"]], {r["path"] for r in paths["removed", commit["commit"]]}
        if commit["operation"] == "rewrite" and added:
            new = {row["path"] for row in added}
            needs = {path: (held - removed) | new if held & removed else held for path, held in needs.items()}
            needs |= {path: {path} for path in new}
            continue
        needs = {path: held for path, held in needs.items() if not held & removed}
        for row in added:
            if row["path"] in needs and row["records"] != 0:
                case.add("duplicate", "output", 0, int(commit["commit"]))
            needs[row["path"]] = {row["path"]}
        batch = commit["writer"], commit["batch"], commit["rows_digest"]
        if commit["operation"] == "append" and added and all(batch[1:]):
            if batch in batches:
                case.add("duplicate", "output", 0, int(commit["commit"]))
            batches.add(batch)


def _gone(case, commits, paths):
    head, requests = case.run.events[0], _requests(case)
    aside = {row["commit"] for row in case.run.store_history if row["entry"] == "aside"}
    for request in (each for each in requests if "answered" in each and each["id"] not in aside):
        names = [row["path"].split("/")[-1] for row in paths.get(("added", request["id"]), ())]
        if ("added", request["id"]) in paths and all(each.split("/")[-1] in names for each in request["files"]):
            continue
        if case.run.store_history[0]["entry"] == "complete":
            wall = datetime.fromisoformat(head["wall"]).timestamp() + request["answered"] - head["at"]
            certain = not commits or commits[0]["timestamp_ms"] < wall * 1000
        else:
            certain = any(("added", each["id"]) in paths and each["delivered"] < request["at"] for each in requests)
        if certain:
            case.add("lost", "output", 0, int(request["id"]))
