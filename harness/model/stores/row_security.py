"""Read a table of PostgreSQL whole, or not at all.

A policy of row-level security hides rows without an error, so its table would look empty. After `READ_ALL_ROWS`,
PostgreSQL refuses such a query instead. A server that onceproof lays out has a role which no policy binds. Its users
can become that role, but do not inherit its rights, so the application meets its policies as it would elsewhere.
"""

DENIED = "42501"  # the SQLSTATE of a missing right, and of a query that a policy would filter
ALLOWED = "a user who may read all rows, and who has BYPASSRLS if the table has row-level security"
_ROLE = "onceproof_all_rows"
_GATE = "onceproof_gate"
# For a superuser, on one line. PostgreSQL has pg_read_all_data from release 14 on.
CREATE_ROLE = (
    "DO $$ BEGIN IF to_regrole('pg_read_all_data') IS NOT NULL THEN "
    f"CREATE ROLE {_ROLE} BYPASSRLS IN ROLE pg_read_all_data; "
    f"CREATE ROLE {_GATE} NOINHERIT IN ROLE {_ROLE} ROLE postgres; "
    "END IF; END $$"
)
# It holds until the end of its transaction, so that a pool passes nothing on to its other clients.
READ_ALL_ROWS = f"""
SET LOCAL row_security = off;
SELECT
  set_config('search_path', replace(current_setting('search_path'), '"$user"', quote_ident(current_user)), true),
  set_config('role', rolname, true)
FROM pg_roles WHERE rolname = '{_ROLE}' AND pg_has_role(oid, 'MEMBER')
"""
