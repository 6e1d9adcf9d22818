"""Episodes: the user's samples, copied with new ids, as both the load and the model of an application.

Each copy must leave the effects of the standard episode, up to that renaming. These modules need neither a cluster nor
Spark, so that `init`, the wait at the end of a run and the verdict all use the same rules.

    fields, renaming    the values in the samples, and their replacements in each copy
    requests, sql/      an HTTP request or an SQL transaction as a step
    copies              which copies there are, and how each is sent
    secrecy             rows and records without the secrets of the samples
    masking, cells      the fields of rows and records, without what the program generates
    templates           the same of stored JSON, without parsing most of it
    reading, links      rows and records as effects, and to which episode each belongs
    numbers             the fields that hold numbers which the program has drawn
    effect, standard    an effect, and those that each episode must have
    histories           the other ways to send the samples, whose ends decide doubts
    differences         what is wrong with the effects of one episode on one output
    match               has an episode its effects? It asks `comparison`, `batches` and `endings`
    comparison          the differences from one end, with `states`, `amounts`, `sums`, `guarantees`, `generated_ids`
    orphans, unseen     the effects of a request whose response has not come, and what no effect shows of it
    step_order          which steps nothing keeps in order
    pair_ends           the allowed ends of an episode in which two such steps have met
    shared              what is wrong with the effects that belong to no single episode
    doubts              which differences a correct program might have left, also in `other_orders` of calls
    finality            can something still come?
    outcome             all that, for a whole run
    blame               whose fault is it?
    mirrors/            a topic that, folded, must equal a table
    promises            what the description allows
    blind_spots         what a standard cannot show
    suspects            which episodes are exactly the standard, and need no judging
    copy_table          the stored copies, of which only the others become objects
    evidence, words     how all this is stored, and how it is told
"""
