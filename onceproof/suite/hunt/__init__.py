"""Hunt for bugs of a Kafka release: draw runs, recognise what they show, and shrink what is new."""
