package onceproof.markers;

import java.util.List;

import onceproof.markers.ProducerLog.Decision;
import onceproof.markers.ProducerLog.Span;
import onceproof.markers.Search.Mode;

/**
 * The matching by which a producer's log is judged.
 *
 * The order of spans and decisions needs no clock, so what contradicts it is certain. Where a log is cut, the order alone may
 * hide a surplus or missing marker. The times show it, but only if the brokers' clocks agree; that is taken from the other
 * markers of the log. A clock that is wrong can only leave something undecided.
 *
 * @param path     the best matching; null if none was found in linear time
 * @param byClock  whether its errors rest on the clocks
 * @param timed    whether the times were used
 * @param pending  whether the marker of a decision is still to come
 * @param inTime   the number of markers that speak for the clocks
 * @param offTime  the number of those that speak against them
 */
record Matching(Path path, boolean byClock, boolean timed, boolean pending, int inTime, int offTime) {
    private static final int IN_TIME_EACH = 10; // for each step against the clocks but the first
    private static final long NEARLY_MS = 4 * Search.SKEW_MS;

    static Matching of(ProducerLog log) {
        boolean timed = log.timed();
        Search byTime = new Search(log, Mode.TIMED);
        Path path = timed ? byTime.run() : null;
        if (path != null && path.offTime() == 0) {
            return new Matching(path, false, true, byTime.pending, path.inTime(), 0);
        }
        int inTime = path == null ? 0 : path.inTime();
        int offTime = path != null ? path.offTime() : timed ? log.spans.size() : 0;
        boolean agree = inTime > 0 && (offTime - 1) * IN_TIME_EACH <= inTime && !byTime.limited;
        Search byOrder = new Search(log, Mode.EXACT);
        Path exact = byOrder.run();
        boolean certain = exact == null && !byOrder.limited;
        if (agree && (certain || convincing(log, path))) {
            return new Matching(path, !certain, true, byTime.pending, inTime, 0);
        }
        if (certain) {
            byOrder = new Search(log, Mode.FEWEST);
            exact = byOrder.run();
        }
        return new Matching(exact, false, false, byOrder.pending, inTime, offTime);
    }

    /**
     * Whether errors that only the times show can be believed. With transaction version 2 the epochs would show them. The
     * markers around each must have been written by one leader for one coordinator, so with the same clocks. A clock that
     * is off by the time between two transactions, throughout or for some of them, must not explain them as well. And at either
     * end, where a decision may be left out, a marker must not be one that is only a little early or late.
     */
    private static boolean convincing(ProducerLog log, Path path) {
        List<Span> spans = log.spans;
        for (Path.Fault fault = path.faults(); fault != null; fault = fault.earlier()) {
            boolean atEnd = fault.span() == path.before() || fault.span() == spans.size() - path.after() - 1;
            if (fault.kind() == Path.Kind.STRANGE && (inTime(log, spans.get(fault.span()), atEnd ? NEARLY_MS : Search.SKEW_MS)
                || atEnd && path.offTime() > 1)) {
                return false;
            }
            Span first = spans.get(Math.max(0, fault.span() - 1)), last = spans.get(Math.min(spans.size() - 1, fault.span() + 1));
            if (first.leaderEpoch() != last.leaderEpoch() || first.coordinatorEpoch() != last.coordinatorEpoch()) {
                return false;
            }
        }
        return path.faults() == null || log.alike() && !explainedBySkew(log);
    }

    private static boolean inTime(ProducerLog log, Span span, long marginMs) {
        return log.decisions.stream()
            .anyMatch(each -> span.ends(each) && span.at() + marginMs >= each.at() && span.at() - marginMs <= each.doneAt());
    }

    /** Whether one difference of the clocks puts all markers in time, if the last one is that of the last decision. */
    private static boolean explainedBySkew(ProducerLog log) {
        List<Decision> decisions = log.decisions.stream().filter(Decision::done).toList();
        long least = Long.MIN_VALUE, most = Long.MAX_VALUE;
        for (int index = log.spans.size() - 1, next = decisions.size() - 1; index >= 0 && next >= 0; index--) {
            Span span = log.spans.get(index);
            long from = Math.max(least, span.at() - decisions.get(next).doneAt() - Search.SKEW_MS);
            long to = Math.min(most, span.at() - decisions.get(next).at() + Search.SKEW_MS);
            boolean fits = from <= to && span.ends(decisions.get(next));
            boolean sentAgain = span.batches() == 0 && index > 0 && span.repeats(log.spans.get(index - 1));
            if (!sentAgain && !fits) {
                return false;
            }
            if (!sentAgain || fits && next < decisions.size() - 1) {
                least = from;
                most = to;
                next--;
            }
        }
        return true;
    }
}
