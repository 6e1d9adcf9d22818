"""What each family must have done for an episode, worked out apart from its programs.

`flaws(design, servers, sent, applied)` yields what is wrong if, of the steps that were `sent`, just the `applied` ones
count. No account looks at a design's mistake.
"""
