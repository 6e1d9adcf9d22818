"""Constants of earlier releases that onceproof itself does not use."""

POSTGRESQL_URL = "jdbc:postgresql:"
