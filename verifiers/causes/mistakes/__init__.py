"""One mistake a module: the evidence that shows it, and the sentence that says it."""
