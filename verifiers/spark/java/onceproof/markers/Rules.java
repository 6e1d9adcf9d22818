package onceproof.markers;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;

import org.apache.spark.sql.Row;
import org.apache.spark.sql.RowFactory;

import onceproof.markers.ProducerLog.Decision;
import onceproof.markers.ProducerLog.Span;

/**
 * Says what is wrong in a producer's log, and how much of it was judged. The `kind` of a row is one of these:
 *
 * <pre>
 *     torn, hung, zombie            something that is wrong at `offset`, with its details as JSON in `sample`
 *     aborted                       a hung transaction that an operator has aborted, in the same form
 *     open                          batches without a marker that no known transaction explains; `sample` has `producer`
 *     markers                       markers from `offset` on with one coordinator epoch; `sample` is that of `last`, which
 *                                   is the last of them that ends batches and that no later coordinator sent again
 *     owner                         the marker at `offset` ends batches of the decision with this `number`, and of its epoch
 *     log                           the numbers in `tally`
 *     producer                      the `number` of the decisions of a producer id; it has no partition
 * </pre>
 */
final class Rules {
    static final String COLUMNS = "topic STRING, partition INT, producer_id BIGINT, kind STRING, offset BIGINT, "
        + "by_clock BOOLEAN, sample STRING, markers STRUCT<log: INT, epoch: INT, last: BIGINT>, "
        + "tally STRUCT<spans: BIGINT, before: BIGINT, after: BIGINT, undecided: BIGINT, unaligned: BIGINT, "
        + "in_time: BIGINT, off_time: BIGINT, from_ms: BIGINT, to_ms: BIGINT, log: INT>, number BIGINT";

    private final ProducerLog log;
    private final Producer producer;
    private final List<Span> spans;
    private final Matching matching;
    private final List<Row> rows = new ArrayList<>();
    private final Set<Integer> strange = new HashSet<>();

    private Rules(ProducerLog log) {
        this.log = log;
        producer = log.producer;
        spans = log.spans;
        matching = Matching.of(log);
    }

    static Row ofProducer(Producer producer) {
        return RowFactory.create(null, null, producer.id, "producer", 0L, false, null, null, null, producer.decided);
    }

    static List<Row> apply(ProducerLog log) {
        Rules rules = new Rules(log);
        Path path = rules.matching.path();
        boolean explained = log.ongoing || rules.matching.pending(), reported = false;
        for (Path.Fault fault = path == null ? null : path.faults(); fault != null; fault = fault.earlier()) {
            reported |= fault.span() == log.spans.size();
            rules.report(fault);
        }
        if (log.open != null && !explained && !reported) {
            rules.open();
        }
        int from = path == null ? 0 : path.before(), to = path == null ? 0 : log.spans.size() - path.after();
        rules.coordinatorEpochs(from, to);
        rules.tally(from, to, log.open != null && explained);
        if (log.extent.owners()) {
            rules.owners();
        }
        return rules.rows;
    }

    private void open() {
        ObjectNode sample = sample(log.open);
        sample.putObject("producer").put("log", producer.log < 0 ? null : producer.log).put("partial", producer.partial())
            .put("known_from", producer.knownFrom == Extent.NEVER ? producer.lastAt : producer.knownFrom)
            .put("last_epoch", producer.lastEpoch).put("timeout_ms", producer.timeoutMs);
        add("open", log.open.first(), false, sample, null, null);
    }

    private void owners() {
        int[] owners = Owners.of(log, matching);
        for (int index = 0; index < owners.length; index++) {
            Span span = spans.get(index);
            Decision decision = owners[index] == Owners.NONE ? null : log.decisions.get(owners[index]);
            if (decision != null && span.lowest() == span.highest() && span.highest() == decision.dataEpoch()) {
                rows.add(RowFactory.create(log.partition.topic(), log.partition.number(), producer.id, "owner", span.marker(), false,
                    null, null, null, producer.number(decision)));
            }
        }
    }

    private void report(Path.Fault fault) {
        Span span = fault.span() < spans.size() ? spans.get(fault.span()) : null;
        boolean byClock = matching.byClock();
        switch (fault.kind()) {
            case STRANGE, OTHER -> {
                strange.add(fault.span());
                // A late marker repeats an earlier one. `kafka-transactions.sh abort` writes a new one.
                boolean manual = !log.extent.ofRun() && fault.kind() == Path.Kind.STRANGE && !span.commit()
                    && !(fault.span() > 0 && span.repeats(spans.get(fault.span() - 1)))
                    && !log.committedLater(span, fault.decision());
                ObjectNode sample = fault.kind() == Path.Kind.STRANGE ? placed(sample(span)) : sample(span);
                add(manual ? "aborted" : "torn", manual ? span.first() : span.marker(), byClock, sample, null, null);
            }
            case EPOCH -> {
                Decision decision = log.decisions.get(fault.decision());
                String kind = span.highest() > decision.dataEpoch() ? "torn" : "zombie";
                add(kind, span.first(), false, with(sample(span), decision), null, null);
            }
            default -> unended(fault, span);
        }
    }

    /** Decisions without a marker are at the span that follows them if the times tell it, and otherwise at the end. */
    private void unended(Path.Fault fault, Span following) {
        Span at = following != null && matching.timed() ? following : log.open;
        long offset = at != null ? at.first() : spans.isEmpty() ? 0 : spans.get(spans.size() - 1).marker() + 1;
        for (Decision decision : log.decisions.subList(fault.decision(), fault.decision() + fault.count())) {
            ObjectNode sample = at != null ? sample(at) : named();
            if (decision.done()) {
                add("hung", offset, matching.byClock(), placed(with(sample, decision)), null, null);
            }
        }
    }

    /** Without the times, a surplus or a missing one among alike markers is named at the last offset at which it may be. */
    private ObjectNode placed(ObjectNode sample) {
        return !matching.timed() && log.alike() ? sample.put("or_earlier", true) : sample;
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
            last = span.batches() > 0 && !sentAgain(index) ? span : last;
        }
        markers(first, last);
    }

    /** Whether a later coordinator has repeated a marker, or may yet. A copy by the same one is only a retry. */
    private boolean sentAgain(int index) {
        Span span = spans.get(index);
        for (Span next : spans.subList(index + 1, spans.size())) {
            if (next.batches() > 0 || !next.repeats(span)) {
                return false;
            }
            if (next.coordinatorEpoch() > span.coordinatorEpoch()) {
                return true;
            }
        }
        return log.partition.endsEarly() || !log.decisions.stream().allMatch(Decision::done);
    }

    private void markers(Span first, Span last) {
        if (first != null) {
            Row markers = RowFactory.create(producer.log, first.coordinatorEpoch(), last == null ? null : last.marker());
            add("markers", first.marker(), false, last == null ? null : sample(last), markers, null);
        }
    }

    private void tally(int from, int to, boolean open) {
        boolean aligned = matching.path() != null;
        boolean loose = log.mayBeCut(false) > 0 || producer.partial() || log.partition.endsEarly() || !log.extent.stopped();
        long undecided = loose && log.alike() && !matching.timed() ? transactions(from, to) : 0;
        long later = aligned ? transactions(to, spans.size()) : 0;
        boolean known = from < to && spans.get(from).at() > 0;
        add("log", 0, false, null, null, RowFactory.create((long) to - from, log.forgotten + transactions(0, from),
            later + (open ? 1 : 0), undecided, aligned ? 0 : transactions(0, spans.size()), (long) matching.inTime(),
            (long) matching.offTime(), known ? spans.get(from).at() : null, known ? spans.get(to - 1).at() : null,
            producer.log));
    }

    private long transactions(int from, int to) {
        return spans.subList(from, to).stream().filter(each -> each.batches() > 0).count();
    }

    private ObjectNode named() {
        ObjectNode sample = JsonNodeFactory.instance.objectNode().put("producer_id", producer.id);
        return producer.name == null ? sample : sample.put("transactional_id", producer.name);
    }

    private ObjectNode sample(Span span) {
        ObjectNode sample = named().put("first", span.first())
            .put("last", span.marker() < 0 ? span.first() : span.marker()).put("batches", span.batches())
            .put("lowest_epoch", span.lowest()).put("highest_epoch", span.highest());
        return span.marker() < 0 ? sample.put("timestamp_ms", span.at())
            : sample.put("marker", span.marker()).put("kind", span.commit() ? "commit" : "abort")
                .put("marker_epoch", span.epoch()).put("coordinator_epoch", span.coordinatorEpoch());
    }

    private ObjectNode with(ObjectNode sample, Decision decision) {
        return sample.put("decision", decision.commit() ? "commit" : "abort").put("decision_epoch", decision.epoch())
            .put("decided_at", "__transaction_state/" + producer.log + " offset " + decision.offset());
    }

    private void add(String kind, long offset, boolean byClock, ObjectNode sample, Row markers, Row tally) {
        rows.add(RowFactory.create(log.partition.topic(), log.partition.number(), producer.id, kind, offset, byClock,
            sample == null ? null : sample.toString(), markers, tally, null));
    }
}
