"""The formats of keys and values: schemas, encoders, Spark types, and the schema registry."""
