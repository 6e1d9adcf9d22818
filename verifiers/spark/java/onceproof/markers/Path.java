package onceproof.markers;

/**
 * A matching of the first spans of a producer's log with its first `next` decisions.
 *
 * @param cost     what speaks against it, in the units below
 * @param faults   what is wrong in it, the last one first; null if nothing is
 * @param inTime   the number of markers that were written while their decision was being carried out
 * @param offTime  the number of steps that are wrong, or that contradict the clocks
 * @param before   the number of spans at the beginning whose decisions are not known
 * @param after    the number of such spans at the end
 * @param steps    the decisions of its spans, the last one first; null unless they are wanted
 */
record Path(int next, long cost, Fault faults, int inTime, int offTime, int before, int after, Step steps) {
    // An error is worse than any number of spans of which nothing is known. A marker at the wrong time is worse than one
    // error, and better than two: a marker that belongs to no decision together with a decision that has no marker.
    static final long UNKNOWN = 1, WRONG = 2L << 32, MISTIMED = 3L << 32;

    static Path at(int next) {
        return new Path(next, 0, null, 0, 0, 0, 0, null);
    }

    Path moved(int to, int timely) {
        return new Path(to, cost, faults, inTime + timely, offTime, before, after, steps);
    }

    Path unknown(int to, int earlier, int later) {
        return new Path(to, cost + UNKNOWN, faults, inTime, offTime, before + earlier, after + later, steps);
    }

    Path charged(int to, long more) {
        return new Path(to, cost + more, faults, inTime, offTime + 1, before, after, steps);
    }

    Path with(Kind kind, int span, int decision, int count) {
        return new Path(next, cost, new Fault(kind, span, decision, count, faults), inTime, offTime, before, after, steps);
    }

    Path stepped(Step last) {
        return new Path(next, cost, faults, inTime, offTime, before, after, last);
    }

    /** The better one of this path and another one over the same spans, with the steps of both if they have equal errors. */
    Path or(Path other) {
        Path better = other == null || beats(other) ? this : other;
        if (other == null || steps == null || cost >> 32 != other.cost >> 32) {
            return better;
        }
        Step both = other.steps;
        for (Step step = steps; step != null; step = step.rival) {
            both = new Step(step.decision, step.earlier, both);
        }
        return better.stepped(both);
    }

    /** Whether this is to be preferred. Of equally good matchings, that is the one whose last error comes later. */
    private boolean beats(Path other) {
        return cost != other.cost ? cost < other.cost : lastFault() > other.lastFault();
    }

    private int lastFault() {
        return faults == null ? -1 : faults.span;
    }

    /**
     * STRANGE: a marker ends batches and belongs to no decision. OTHER: it is of the other kind than its decision. UNENDED:
     * decisions have no marker. EPOCH: a committed transaction has batches of another epoch than its own.
     */
    enum Kind { STRANGE, OTHER, UNENDED, EPOCH }

    /** The index of a span's decision, or Owners.NONE. `rival` is the last step of a path that is as good. */
    record Step(int decision, Step earlier, Step rival) { }

    /** Something wrong at the span with this index, about `count` decisions from the one with that index on. */
    record Fault(Kind kind, int span, int decision, int count, Fault earlier) { }
}
