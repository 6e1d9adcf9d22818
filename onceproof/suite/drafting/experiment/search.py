"""Choose the next renaming to try: the best one so far, with one class or one part of it switched."""

from collections.abc import Iterator

from onceproof.suite.drafting.experiment.candidates import Candidates, Fields, is_key, is_own_id
from onceproof.suite.drafting.experiment.fit import Fit

_HINTED_SHARE = 0.5


class Search:
    """`tried` has the fit of each renaming, and `refused` has why the program failed on others.

    It outlasts a program that must be started afresh.
    """

    def __init__(self) -> None:
        self.tried: dict[Fields, Fit] = {}
        self.refused: dict[Fields, str] = {}

    @property
    def best(self) -> Fields | None:
        """The renaming whose copies came nearest to the samples; of equal ones, the first."""
        return min(self.tried, key=lambda fields: self.tried[fields].distance, default=None)

    def next(self, candidates: Candidates) -> Fields | None:
        """Return a renaming that may be better, or None."""
        untried = (fields for fields in self._options(candidates) if fields not in {*self.tried, *self.refused})
        return next(untried, None)

    def _options(self, candidates: Candidates) -> Iterator[Fields]:
        best = self.best
        if best is None:
            likely = sorted(
                candidates.likely(), key=lambda fields: (any(map(is_key, fields)), candidates.is_unique(fields))
            )
            guess = Fields().union(*likely)
            yield guess
            yield Fields().union(*filter(candidates.is_surely_id, likely)) or guess
            yield Fields().union(*filter(is_own_id, likely)) or guess  # the others may name what must exist
            yield guess.difference(*(fields for fields in likely if not candidates.is_unique(fields)))
            yield guess.union(*(fields for fields in candidates.classes if candidates.is_name(fields)))
            yield from (guess - fields for fields in likely)
            return
        fit = self.tried[best]
        switches = list(dict.fromkeys([*candidates.parts, *candidates.classes]))
        hinted = {
            fields: len(candidates.values(fields) & fit.hints) / len(candidates.values(fields)) for fields in switches
        }
        switches.sort(key=lambda fields: (-hinted[fields], fields <= best, fields not in candidates.classes))
        if fit.varying:  # whatever its name, a renamed number may be an amount that the program computes with
            yield from (best - fields for fields in switches if fields < best and candidates.may_be_amount(fields))
        if fit.wrong and candidates.has_requests:  # its ids may all name what exists, and the server makes the new one
            yield Fields(filter(is_key, best))
        if not fit.is_right and not fit.shared:  # a renamed value may mean something, as the digits of a card do
            yield from (best - fields for fields in switches if fields <= best and not candidates.is_surely_id(fields))
        for fields in switches:
            is_hinted = hinted[fields] >= _HINTED_SHARE
            # Copies that share their keys may look more like the samples, but only because less is compared.
            if fields <= best and any(map(is_key, fields)) and fit.own and not is_hinted:
                continue
            if fit.wrong:
                yield best - fields if fields <= best else best | fields
            elif is_hinted:
                yield best | fields
