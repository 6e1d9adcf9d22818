"""Write a row of a database as a JSON object without its nulls."""

import json
from collections.abc import Iterable, Mapping, Set
from itertools import groupby

from pyspark.sql import Column
from pyspark.sql import functions as F

UNSCALED = "decimal(38,18)"  # what Spark makes of a decimal without a scale
_MICROSECONDS = {
    "timestampFormat": "yyyy-MM-dd'T'HH:mm:ss.SSSSSSXXX",
    "timestampNTZFormat": "yyyy-MM-dd'T'HH:mm:ss.SSSSSS",
}


def of_columns(kinds: Mapping[str, str], documents: Set[str]) -> Column:
    """Return the object of columns with these types. The columns `documents` hold JSON, which is put in as it is."""
    members = []
    for are_documents, names in groupby(kinds, documents.__contains__):
        if are_documents:
            members += [member(name, _column(name)) for name in names]
        else:
            fields = [plain(_column(name)).alias(name) if kinds[name] == UNSCALED else _column(name) for name in names]
            whole = written(F.struct(*fields))
            if not documents:
                return whole
            members.append(F.nullif(F.regexp_replace(whole, r"\A\{|\}\z", ""), F.lit("")))
    return of_members(members)


def of_members(members: Iterable[Column]) -> Column:
    """Return the object of those members that are not NULL."""
    return F.concat(F.lit("{"), F.concat_ws(",", *members), F.lit("}"))


def member(name: str, document: Column) -> Column:
    """Return `"name":document`, and NULL if the document is."""
    return F.concat(F.lit(json.dumps(name, ensure_ascii=False) + ":"), document)


def written(value: Column) -> Column:
    """Return a struct or an array as JSON, with times to the microsecond."""
    return F.to_json(value, _MICROSECONDS)


def plain(decimal: Column) -> Column:
    """Return an `UNSCALED` decimal as text, without the zeros at its end."""
    return F.regexp_replace(decimal.cast("string"), r"\.?0+$", "")


def _column(name: str) -> Column:
    return F.col("`" + name.replace("`", "``") + "`")
