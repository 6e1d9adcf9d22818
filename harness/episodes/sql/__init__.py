"""An SQL transaction as a step of an episode, in PostgreSQL's dialect.

tokens          the words, names and literals of a text
literals        which table and column a literal stands for
reader          the transactions of a file
transactions    a transaction as a step, and the text of its copies
"""
