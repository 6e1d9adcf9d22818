"""The operations of a program: its requests to servers, each with a label that has none of its values.

    operation    what one is, and the protocol of those who read them from a connection
    trap         which requests a fault holds, drops or refuses
    http_trap    how the harness's own HTTP servers carry that out
    frames       cuts a stream of bytes into the messages of a protocol
    statements   what an SQL statement does
    sql          the transactions of a session of PostgreSQL or MySQL
    http         calls of an API
    kafka        the requests that the request proxy reports

A kind of dependency has the reader of its own protocol.
"""
