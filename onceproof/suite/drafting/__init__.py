"""Draft the description of a program from one trial without faults: what `onceproof init -- COMMAND` does.

    start, offers                how the program is started, and the addresses that it is offered
    *_settings                   which of its settings name the user's Kafka or database, or hold a secret
    samples, sample_topic        the user's records, and which of their fields a load varies
    trial                        starts the program, creates the topics that it asks for, and sends it some inputs
    traffic, footprint, written  what the trial sees: requests; ports and files; the records and rows that result
    topic_reads, table_reads     how these records and rows are read
    behaviour, comparison        the keys of `[app]`, and those of `[outputs]` and `[model]`, that follow from that
    draft, text                  all steps in their order, and the file with its comments

Nothing that is observed may excuse a mistake. If a mistake and a design look alike, the draft keeps the strict key,
and has the other as an open choice.
"""
