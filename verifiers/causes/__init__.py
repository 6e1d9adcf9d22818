"""Name the mistake behind a finding, from the requests and logs of the same run. No verdict depends on it."""
