package onceproof.markers;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

import onceproof.markers.ProducerLog.Decision;
import onceproof.markers.ProducerLog.Span;
import onceproof.markers.Path.Kind;

/**
 * Looks for the best matching of the spans and decisions of a producer's log, in their order. It goes through the spans once, and keeps the
 * best path for each number of matched decisions that is still possible. A path takes a wrong step only if it has no other.
 *
 * With transaction version 2, the epochs leave one number. With versions 0 and 1 many decisions are alike, and where the
 * beginning of a log is missing any of them may be the first. Then the times leave few numbers, since a marker is written
 * between its decision and the record that completes it. Without times, the number of paths is limited once they have taken
 * some steps for each span. So the time is linear in any case.
 */
final class Search {
    /** By how much the clocks of two brokers may differ, for a marker to count as written in time. */
    static final long SKEW_MS = 5;
    private static final int PATHS = 64, STEPS_EACH = 16, STEPS_LEAST = 2_000_000, SKIPPED_MOST = 1024, TRIAL = 200;
    private static final long BEAM = 4 * Path.WRONG;

    /** TIMED: by order and times, with errors. EXACT: by order, without errors. FEWEST: by order, with errors. */
    enum Mode { TIMED, EXACT, FEWEST }

    /** Whether paths were given up that may have been right. */
    boolean limited;
    /** Whether a best path leaves a decision whose marker is still to come. */
    boolean pending;

    private final List<Span> spans;
    private final List<Decision> decisions;
    private final Extent extent;
    private final Extent.Partition partition;
    private final Producer producer;
    private final Mode mode;
    private final int cut; // the number of decisions at the beginning whose markers may be missing
    private final int due; // the number of decisions up to the last one whose marker must be there
    private final Path[] best; // after the present span, by `next`
    private final List<Integer> reached = new ArrayList<>();

    Search(ProducerLog log, Mode mode) {
        spans = log.spans;
        decisions = log.decisions;
        extent = log.extent;
        partition = log.partition;
        producer = log.producer;
        this.mode = mode;
        cut = log.mayBeCut(mode == Mode.TIMED);
        best = new Path[decisions.size() + 1];
        int count = decisions.size();
        while (count > 0 && !isDue(decisions.get(count - 1))) {
            count--;
        }
        due = count;
    }

    /** The best matching; null if there is none, or if the clocks turn out to be of no use. */
    Path run() {
        List<Path> paths = starts();
        long steps = STEPS_LEAST + (long) STEPS_EACH * spans.size();
        int withBatches = (int) spans.stream().filter(each -> each.batches() > 0).count();
        for (int index = 0; index < spans.size() && !paths.isEmpty(); index++) {
            for (Path path : paths) {
                step(path, index);
            }
            steps -= paths.size();
            withBatches -= Math.min(1, spans.get(index).batches());
            paths = survivors(spans.size() - index - 1, withBatches, steps < 0);
            if (mode == Mode.TIMED && paths.stream().allMatch(each -> each.offTime() > TRIAL + each.inTime())) {
                return null;
            }
        }
        return end(paths);
    }

    private boolean isDue(Decision decision) {
        boolean later = mode != Mode.TIMED || decision.doneAt() >= partition.lastMarkerAt() - SKEW_MS;
        return decision.done() && !(partition.endsEarly() && later);
    }

    /** The paths before the first span: any number of decisions may have had their markers in what is cut off. */
    private List<Path> starts() {
        int most = cut, least = 0;
        if (mode == Mode.TIMED) {
            most = 0;
            while (most < cut && decisions.get(most).at() - SKEW_MS <= partition.firstMarkerAt()) {
                most++;
            }
            while (least + 1 < most && decisions.get(least + 1).doneAt() < partition.firstMarkerAt() - SKEW_MS) {
                least++;
            }
        }
        List<Path> paths = new ArrayList<>(List.of(Path.at(0)));
        for (int next = Math.max(1, least); next <= most; next++) {
            paths.add(Path.at(next));
        }
        return paths;
    }

    private void step(Path path, int index) {
        Span span = spans.get(index);
        boolean stepped = false, timed = mode == Mode.TIMED;
        int next = path.next();
        if (span.batches() == 0 && next > 0 && span.ends(decisions.get(next - 1))) { // a marker that was sent again
            stepped = reach(path, next - 1);
        }
        if (next == 0 && path.before() == index && producer.partial() && span.epoch() <= producer.knownEpoch
            && (!timed || span.batches() == 0 || span.at() - SKEW_MS <= producer.knownFrom)) {
            stepped = reach(path.unknown(0, 1, 0), Owners.NONE);
        }
        for (; next < decisions.size(); next++) { // a decision that is not done needs no marker
            if (fits(span, next)) {
                stepped = reach(matched(path.moved(next + 1, timed ? 1 : 0), index, next), next);
            }
            if (decisions.get(next).done()) {
                break;
            }
        }
        if (next == decisions.size() && !extent.stopped() && (span.batches() == 0 && path.after() > 0
            || span.epoch() >= producer.lastEpoch && (!timed || span.at() + SKEW_MS >= producer.statesEnd()))) {
            stepped = reach(path.unknown(next, 0, 1), Owners.NONE);
        }
        if (!stepped && mode != Mode.EXACT) {
            err(path, index);
        }
    }

    private void err(Path path, int index) {
        Span span = spans.get(index);
        int next = path.next();
        Path alone = path.charged(next, Path.WRONG);
        // An empty span harms nothing. It costs as much, or it would be left out in favour of batches behind it.
        reach(span.batches() == 0 ? alone : alone.with(Kind.STRANGE, index, next, 0), Owners.NONE);
        if (next == decisions.size()) {
            return;
        }
        Decision decision = decisions.get(next);
        if (span.ends(decision)) {
            reach(matched(path.charged(next + 1, Path.MISTIMED), index, next), next);
        } else if (span.batches() > 0 && span.epoch() == decision.epoch() && (mode != Mode.TIMED || span.inTime(decision))) {
            reach(path.charged(next + 1, Path.WRONG).with(Kind.OTHER, index, next, 1), Owners.NONE);
        }
        for (int later = next + 1; later < Math.min(decisions.size(), next + SKIPPED_MOST) && !isAhead(later, span); later++) {
            if (fits(span, later)) {
                Path skipped = path.charged(later + 1, Math.min(3, later - next) * Path.WRONG);
                reach(matched(skipped.with(Kind.UNENDED, index, next, later - next), index, later), later);
                return;
            }
        }
    }

    private boolean isAhead(int decision, Span span) {
        Decision it = decisions.get(decision);
        return it.epoch() > span.epoch() || mode == Mode.TIMED && it.at() - SKEW_MS > span.at();
    }

    private boolean fits(Span span, int decision) {
        return span.fits(decisions.get(decision), mode == Mode.TIMED);
    }

    private Path matched(Path path, int index, int decision) {
        Span span = spans.get(index);
        int epoch = decisions.get(decision).dataEpoch();
        boolean wrong = span.commit() && span.batches() > 0 && (span.lowest() != epoch || span.highest() != epoch);
        return wrong ? path.with(Kind.EPOCH, index, decision, 1) : path;
    }

    /** Notes a path that has given the present span to a decision. */
    private boolean reach(Path path, int decision) {
        if (best[path.next()] == null) {
            reached.add(path.next());
        }
        Path whole = extent.owners() ? path.stepped(new Path.Step(decision, path.steps(), null)) : path;
        best[path.next()] = whole.or(best[path.next()]);
        return true;
    }

    /** The paths that go on, when so many spans are left, and so many of them have batches. */
    private List<Path> survivors(int left, int withBatches, boolean limit) {
        long least = Long.MAX_VALUE;
        for (int next : reached) {
            least = Math.min(least, best[next].cost());
        }
        List<Path> paths = new ArrayList<>(reached.size());
        for (int next : reached) {
            boolean tooMany = next > 0 && next + withBatches > decisions.size() && extent.stopped();
            if (best[next].cost() <= least + BEAM && !(mode == Mode.EXACT && tooMany)) {
                paths.add(best[next]);
            }
            best[next] = null;
        }
        reached.clear();
        if (!limit || paths.size() <= PATHS) {
            return paths;
        }
        limited = true;
        int aligned = decisions.size() - left; // both logs end together
        paths.sort(Comparator.<Path>comparingLong(each -> each.cost() / Path.WRONG)
            .thenComparingInt(each -> each.next() == 0 ? 0 : Math.abs(each.next() - aligned)));
        return paths.subList(0, PATHS);
    }

    private Path end(List<Path> paths) {
        Path found = null;
        for (Path path : paths) {
            int unended = due - path.next();
            if (unended > 0 && mode == Mode.EXACT) {
                continue;
            }
            Path whole = unended <= 0 ? path : path.charged(due, Math.min(3, unended) * Path.WRONG)
                .with(Kind.UNENDED, spans.size(), path.next(), unended);
            boolean better = found == null || whole.cost() / Path.WRONG < found.cost() / Path.WRONG;
            if (better || whole.cost() / Path.WRONG == found.cost() / Path.WRONG) {
                pending = !better && pending || whole.next() < decisions.size();
            }
            found = whole.or(found);
        }
        return found;
    }
}
