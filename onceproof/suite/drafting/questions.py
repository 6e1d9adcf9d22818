"""What only the user can decide, and the one policy by which an answer changes a draft.

A rule never writes a weaker key itself. It asks whether what the trial showed is intended:

    yes         the draft gets the weaker keys
    no          it stays strict, so that a run reports what was seen
    no answer   it stays strict and lists the question, so that no run is valid

A question that asks for a further promise may stay without an answer. The verdict then says what it cannot decide.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from typing import NamedTuple

from onceproof.harness.base.grouping import grouped
from onceproof.harness.model.applications.effects import is_waived
from onceproof.suite.campaigns.description import toml_key, toml_value
from onceproof.suite.drafting.text import Tables

_WAIVERS = ("effects", "waive")


class Setting(NamedTuple):
    """A key of a description, with the path of its table. `purpose` is for a key whose name does not tell it."""

    table: tuple[str, ...]
    key: str
    value: object
    purpose: str = ""

    def __str__(self) -> str:
        text = f"{toml_key(self.key)} = {toml_value(self.value)} in [{'.'.join(map(toml_key, self.table))}]"
        return f"{text}, so that {self.purpose}" if self.purpose else text


def waiver(name: str, reason: str) -> Setting:
    """Return the setting that leaves something out of the comparison."""
    return Setting(_WAIVERS, name, reason)


@dataclass(frozen=True, kw_only=True)
class Question:
    """`name` is for options, and begins with the output that it is about. `text` has the evidence and the question.

    An answer makes the settings `if_yes` or `if_no`. Where these are None, that answer does not close the question.
    Without an answer it stays open, unless it has settings `if_unanswered`.
    An option may also name it as an earlier release did, or name the `parts` for which it stands.
    """

    name: str
    text: str
    if_yes: Sequence[Setting] | None
    if_no: Sequence[Setting] | None = ()
    if_unanswered: Sequence[Setting] | None = None
    earlier_name: str = ""
    parts: Sequence["Question"] = ()

    def has_name(self, pattern: str) -> bool:
        """Return whether an option means it."""
        return any(pattern == name or fnmatchcase(name, pattern) for name in (self.name, self.earlier_name) if name)

    @property
    def line(self) -> str:
        """The question with what each answer means for the description."""
        sentences = [f"{self.name}: {self.text}"]
        for word, settings in (("yes", self.if_yes), ("no", self.if_no)):
            if settings:
                sentences.append(f"If {word}, set {', and '.join(_in_words(settings))}.")
        return " ".join(sentences)


def _in_words(settings: Sequence[Setting]) -> Iterator[str]:
    """Yield the settings, of which those that differ only in their keys are one."""
    for *others, last in grouped(((setting.table, repr(setting.value)), setting) for setting in settings).values():
        yield f"each of {', '.join(toml_key(other.key) for other in others)} and {last}" if others else str(last)


def together(name: str, text: str, parts: Sequence[Question]) -> Question:
    """Return one question in place of several that have one cause, and that either answer closes."""
    if_yes = [setting for part in parts for setting in part.if_yes or ()]
    return Question(name=name, text=text, if_yes=if_yes, if_no=parts[0].if_no, parts=parts)


@dataclass(kw_only=True)
class Answers:
    """The patterns of `--yes` and `--no`. `ask` puts any other question to a person, and may get no answer."""

    yes: Sequence[str] = ()
    no: Sequence[str] = ()
    ask: Callable[[Question], bool | None] = lambda _: None
    open: list[Question] = field(default_factory=list)
    _used: set[str] = field(default_factory=set)

    @property
    def unused(self) -> list[str]:
        """The patterns that no question has matched."""
        return [pattern for pattern in (*self.yes, *self.no) if pattern not in self._used]

    def decide(self, question: Question, tables: Tables) -> None:
        """Write the answer to a question into the tables, or note that it is open.

        Nobody is asked for what the tables already have, as after `--waive`.
        """
        if any(part.has_name(pattern) for part in question.parts for pattern in (*self.yes, *self.no)):
            for part in question.parts:
                self.decide(replace(part, earlier_name=part.earlier_name or question.name), tables)
            return
        is_settled = bool(question.if_yes) and all(_has(tables, setting) for setting in question.if_yes or ())
        if is_settled and not any(map(question.has_name, (*self.yes, *self.no))):
            return
        answer = self._answer(question)
        settings = question.if_unanswered if answer is None else question.if_yes if answer else question.if_no
        if settings is None:
            self.open.append(question)
        for table, key, value, _ in settings or ():
            if key not in tables.of(*table).keys:
                tables.of(*table).set(key, value, "until you decide" if answer is None else "your answer")

    def _answer(self, question: Question) -> bool | None:
        for answer, patterns in ((False, self.no), (True, self.yes)):
            if matching := list(filter(question.has_name, patterns)):
                self._used.update(matching)
                return answer
        return None if question.if_yes is None else self.ask(question)


def _has(tables: Tables, setting: Setting) -> bool:
    keys = tables.keys_of(*setting.table)
    return is_waived(keys, setting.key) if setting.table == _WAIVERS else keys.get(setting.key) == setting.value
