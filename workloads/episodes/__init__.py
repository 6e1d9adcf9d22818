"""The load of an application whose inputs have `samples`: copies of these, with new ids (`harness/episodes`)."""
