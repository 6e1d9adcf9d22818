package onceproof.markers;

import java.util.Arrays;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Set;

import onceproof.markers.ProducerLog.Decision;
import onceproof.markers.ProducerLog.Span;

/**
 * Says to which decision each span belongs. With transaction versions 0 and 1 many decisions are alike, so several matchings
 * may be equally good. A span that has another decision in another one of them belongs to none for sure.
 */
final class Owners {
    static final int NONE = -1;

    private Owners() { }

    /** The index of the decision of each span, or NONE. */
    static int[] of(ProducerLog log, Matching matching) {
        int[] owners = new int[log.spans.size()];
        Arrays.fill(owners, NONE);
        if (matching.path() == null) {
            return owners;
        }
        Set<Path.Step> level = Collections.singleton(matching.path().steps());
        for (int index = owners.length - 1; index >= 0; index--) {
            Set<Path.Step> earlier = Collections.newSetFromMap(new IdentityHashMap<>(2));
            owners[index] = written(log.decisions, level.iterator().next().decision());
            for (Path.Step first : level) {
                for (Path.Step step = first; step != null; step = step.rival()) {
                    owners[index] = written(log.decisions, step.decision()) == owners[index] ? owners[index] : NONE;
                    earlier.add(step.earlier());
                }
            }
            level = earlier;
        }
        int[] sure = owners.clone();
        for (Path.Fault fault = matching.path().faults(); fault != null; fault = fault.earlier()) {
            doubt(log, matching.timed(), fault, owners, sure);
        }
        return sure;
    }

    /** A coordinator repeats an append that has timed out. The markers are those of the last one of these records. */
    private static int written(List<Decision> decisions, int index) {
        while (index != NONE && index + 1 < decisions.size() && !decisions.get(index).done()
            && decisions.get(index).commit() == decisions.get(index + 1).commit()
            && decisions.get(index).epoch() == decisions.get(index + 1).epoch()) {
            index++;
        }
        return index;
    }

    /**
     * A search puts a surplus or a missing marker as late as possible. It may be at any earlier span from which on the
     * markers also fit their neighbours' decisions.
     */
    private static void doubt(ProducerLog log, boolean timed, Path.Fault fault, int[] owners, int[] sure) {
        if (fault.kind() != Path.Kind.STRANGE && fault.kind() != Path.Kind.UNENDED) {
            return;
        }
        boolean surplus = fault.kind() == Path.Kind.STRANGE;
        Span later = surplus ? log.spans.get(fault.span()) : null;
        for (int index = fault.span() - 1; index >= 0; index--) {
            Span span = log.spans.get(index);
            if (owners[index] == NONE || span.batches() == 0 && index > 0 && owners[index] == owners[index - 1]) {
                continue;
            }
            int other = owners[index] + (surplus ? 0 : 1);
            if (sure[index] == NONE || other >= log.decisions.size() || !(surplus ? later : span).fits(log.decisions.get(other), timed)) {
                return;
            }
            sure[index] = NONE;
            later = span;
        }
    }
}
