"""Find the sequences of PostgreSQL whose numbers the schema cuts or limits, and which a run must therefore not move.

    DEFAULT 'INV-' || lpad(nextval('invoices')::text, 5, '0')      200001 and 200002 both give INV-20000
    number smallint DEFAULT nextval('tickets')                     200001 is out of range

It follows a number from its sequence into a column, and from there through foreign keys. What the program itself does
with a number cannot be seen here.
"""

from typing import Any

# The calls that cut a text, or replace its digits, if a number is too long for them.
_CALLS = r'\m(lpad|rpad|to_char|left|right|substr|substring)"?\s*\('
_CUTS = rf"{_CALLS}|::(smallint|int2|(varchar|character varying|char|character)\(1?\d\))"
_NARROW = """
WITH RECURSIVE sources AS (
  SELECT refobjid AS sequence, adrelid AS owner, adnum AS position, pg_get_expr(adbin, adrelid) AS expression
  FROM pg_attrdef JOIN pg_depend ON classid = 'pg_attrdef'::regclass AND objid = pg_attrdef.oid
  WHERE refobjid IN (SELECT seqrelid FROM pg_sequence)
  UNION SELECT objid, refobjid, refobjsubid::int2, '' FROM pg_depend  -- an identity
  WHERE classid = 'pg_class'::regclass AND deptype = 'i' AND objid IN (SELECT seqrelid FROM pg_sequence)
), holders AS (
  SELECT sequence, owner, position FROM sources
  UNION SELECT sequence, conrelid, conkey[array_position(confkey, position)]
  FROM holders JOIN pg_constraint ON confrelid = owner AND position = ANY(confkey)
), cutting AS (
  SELECT oid, lower(pg_get_functiondef(oid)) AS source FROM pg_proc
  WHERE CASE WHEN prokind IN ('f', 'p') AND pronamespace::regnamespace::text !~ '^(pg_|information_schema$)'
    THEN pg_get_functiondef(oid) ~* %(cuts)s END
)
SELECT sequence FROM sources WHERE expression ~* %(cuts)s
UNION SELECT seqrelid FROM pg_sequence JOIN pg_class ON pg_class.oid = seqrelid
JOIN cutting ON source ~ 'nextval' AND strpos(source, lower(relname)) > 0
UNION SELECT sequence FROM holders JOIN pg_attribute ON attrelid = owner AND attnum = position
WHERE atttypid = 'int2'::regtype
  OR (atttypid IN ('varchar'::regtype, 'bpchar'::regtype) AND atttypmod - 4 BETWEEN 1 AND 19)
  OR (atttypid = 'numeric'::regtype AND atttypmod > 0 AND ((atttypmod - 4) >> 16) - ((atttypmod - 4) & 2047) < 8)
  OR EXISTS (SELECT FROM pg_constraint
             WHERE conrelid = owner AND contype = 'c' AND position = ANY(conkey)
               AND pg_get_constraintdef(pg_constraint.oid) ~ '<=? |~|length')
  OR EXISTS (SELECT FROM pg_partitioned_table
             WHERE partrelid = owner AND partstrat = 'r' AND position = ANY(partattrs))
  OR EXISTS (SELECT FROM pg_attrdef  -- a generated column
             WHERE adrelid = owner AND pg_get_expr(adbin, adrelid) ~* %(cuts)s
               AND attname = ANY(regexp_split_to_array(pg_get_expr(adbin, adrelid), '\\W+')))
  OR EXISTS (SELECT FROM pg_trigger JOIN cutting ON cutting.oid = tgfoid
             CROSS JOIN regexp_matches(source, %(calls)s || '[^,;]*new[.]"?(\\w+)', 'g') AS parts
             WHERE tgrelid = owner AND parts[2] = lower(attname))
"""


def find(cursor: Any) -> list[int]:
    """Return the OID of each such sequence."""
    return [sequence for (sequence,) in cursor.execute(_NARROW, {"calls": _CALLS, "cuts": _CUTS}).fetchall()]
