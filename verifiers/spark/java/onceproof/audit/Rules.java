package onceproof.audit;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;

import org.apache.spark.sql.Row;
import org.apache.spark.sql.RowFactory;

import onceproof.audit.Lane.Decision;
import onceproof.audit.Lane.Span;

/**
 * Says what is wrong in a matched lane, and how much of it was judged. The `kind` of a row is one of these:
 *
 * <pre>
 *     torn, hung, aborted, zombie   something that is wrong at `offset`, with its details as JSON in `sample`
 *     open                          batches without a marker that no known transaction explains
 *     markers                       markers from `offset` on with one coordinator epoch; `sample` is that of `last`, which
 *                                   is the last of them that was not sent again
 *     lane                          the numbers in `tally`
 * </pre>
 */
final class Rules {
    static final String COLUMNS = "topic STRING, partition INT, producer_id BIGINT, kind STRING, offset BIGINT, "
        + "by_clock BOOLEAN, sample STRING, markers STRUCT<log: INT, epoch: INT, last: BIGINT>, "
        + "tally STRUCT<spans: BIGINT, before: BIGINT, after: BIGINT, undecided: BIGINT, unaligned: BIGINT, "
        + "in_time: BIGINT, off_time: BIGINT, from_ms: BIGINT, to_ms: BIGINT, log: INT>";

    private final Row key;
    private final Lane lane;
    private final List<Span> spans;
    private final Matching matching;
    private final List<Row> rows = new ArrayList<>();
    private final Set<Integer> strange = new HashSet<>();

    private Rules(Row key, Lane lane) {
        this.key = key;
        this.lane = lane;
        spans = lane.spans;
        matching = Matching.of(lane);
    }

    /** The rows of a lane; `key` begins with its topic, partition and producer id. */
    static List<Row> apply(Row key, Lane lane) {
        Rules rules = new Rules(key, lane);
        Path path = rules.matching.path();
        boolean explained = lane.ongoing || rules.matching.pending(), reported = false;
        for (Path.Fault fault = path == null ? null : path.faults(); fault != null; fault = fault.earlier()) {
            reported |= fault.span() == lane.spans.size();
            rules.report(fault);
        }
        if (lane.open != null && !explained && !reported) {
            rules.add("open", lane.open.first(), false, rules.sample(lane.open), null, null);
        }
        int from = path == null ? 0 : path.before(), to = path == null ? 0 : lane.spans.size() - path.after();
        rules.coordinatorEpochs(from, to);
        rules.tally(from, to, lane.open != null && explained);
        return rules.rows;
    }

    private void report(Path.Fault fault) {
        Span span = fault.span() < spans.size() ? spans.get(fault.span()) : null;
        boolean byClock = matching.byClock();
        switch (fault.kind()) {
            case STRANGE, OTHER -> {
                strange.add(fault.span());
                // A late marker repeats an earlier one. `kafka-transactions.sh abort` writes a new one.
                boolean manual = fault.kind() == Path.Kind.STRANGE && !span.commit()
                    && !(fault.span() > 0 && span.repeats(spans.get(fault.span() - 1)));
                add(manual ? "aborted" : "torn", manual ? span.first() : span.marker(), byClock, sample(span), null, null);
            }
            case EPOCH -> {
                Decision decision = lane.decisions.get(fault.decision());
                String kind = span.highest() > decision.dataEpoch() ? "torn" : "zombie";
                add(kind, span.first(), false, with(sample(span), decision), null, null);
            }
            default -> unended(fault, span);
        }
    }

    /** Decisions without a marker are at the span that follows them if the times tell it, and otherwise at the end. */
    private void unended(Path.Fault fault, Span following) {
        Span at = following != null && matching.timed() ? following : lane.open;
        long offset = at != null ? at.first() : spans.isEmpty() ? 0 : spans.get(spans.size() - 1).marker() + 1;
        for (Decision decision : lane.decisions.subList(fault.decision(), fault.decision() + fault.count())) {
            ObjectNode sample = at != null ? sample(at) : JsonNodeFactory.instance.objectNode().put("producer_id", key.getLong(2));
            if (decision.done()) {
                add("hung", offset, matching.byClock(), with(sample, decision), null, null);
            }
        }
    }

    /** A broker refuses a marker of an older coordinator than the producer's last one; for other producers see `markers`. */
    private void coordinatorEpochs(int from, int to) {
        int highest = -1;
        Span first = null, last = null;
        for (int index = 0; index < spans.size(); index++) {
            Span span = spans.get(index);
            if (span.coordinatorEpoch() < highest) {
                add("zombie", span.marker(), false, sample(span).put("highest_coordinator_epoch", highest), null, null);
                continue;
            }
            highest = span.coordinatorEpoch();
            if (index < from || index >= to || strange.contains(index)) {
                continue;
            }
            if (first == null || span.coordinatorEpoch() != first.coordinatorEpoch()) {
                markers(first, last);
                first = span;
                last = null;
            }
            last = isFinal(index) ? span : last;
        }
        markers(first, last);
    }

    private boolean isFinal(int index) {
        if (index + 1 < spans.size()) {
            return spans.get(index + 1).batches() > 0 || !spans.get(index + 1).repeats(spans.get(index));
        }
        return !lane.evidence.endsEarly() && lane.decisions.stream().allMatch(Decision::done);
    }

    private void markers(Span first, Span last) {
        if (first != null) {
            Row markers = RowFactory.create(lane.evidence.log(), first.coordinatorEpoch(), last == null ? null : last.marker());
            add("markers", first.marker(), false, last == null ? null : sample(last), markers, null);
        }
    }

    private void tally(int from, int to, boolean open) {
        Lane.Evidence evidence = lane.evidence;
        boolean aligned = matching.path() != null;
        boolean loose = evidence.cut() || evidence.partial() || evidence.endsEarly() || evidence.statesEndEarly() || lane.timed();
        boolean alike = lane.decisions.stream().anyMatch(each -> each.version() < 2);
        long undecided = loose && alike && !matching.timed() ? transactions(from, to) : 0;
        long later = aligned ? transactions(to, spans.size()) : 0;
        boolean known = from < to && spans.get(from).at() > 0;
        add("lane", 0, false, null, null, RowFactory.create((long) to - from, lane.forgotten + transactions(0, from),
            later + (open ? 1 : 0), undecided, aligned ? 0 : transactions(0, spans.size()), (long) matching.inTime(),
            (long) matching.offTime(), known ? spans.get(from).at() : null, known ? spans.get(to - 1).at() : null,
            evidence.log()));
    }

    private long transactions(int from, int to) {
        return spans.subList(from, to).stream().filter(each -> each.batches() > 0).count();
    }

    private ObjectNode sample(Span span) {
        ObjectNode sample = JsonNodeFactory.instance.objectNode().put("producer_id", key.getLong(2)).put("first", span.first())
            .put("last", span.marker() < 0 ? span.first() : span.marker()).put("batches", span.batches())
            .put("lowest_epoch", span.lowest()).put("highest_epoch", span.highest());
        return span.marker() < 0 ? sample.put("timestamp_ms", span.at())
            : sample.put("marker", span.marker()).put("kind", span.commit() ? "commit" : "abort")
                .put("marker_epoch", span.epoch()).put("coordinator_epoch", span.coordinatorEpoch());
    }

    private ObjectNode with(ObjectNode sample, Decision decision) {
        return sample.put("decision", decision.commit() ? "commit" : "abort").put("decision_epoch", decision.epoch())
            .put("decided_at", "__transaction_state/" + lane.evidence.log() + " offset " + decision.offset());
    }

    private void add(String kind, long offset, boolean byClock, ObjectNode sample, Row markers, Row tally) {
        rows.add(RowFactory.create(key.get(0), key.get(1), key.get(2), kind, offset, byClock,
            sample == null ? null : sample.toString(), markers, tally));
    }
}
