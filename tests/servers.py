"""The commands of real servers that long tests use as dependencies. ci/stores.sh runs this file, to fetch them."""

import shutil

import pytest

from onceproof.harness.artifacts import conda_forge

OF_CONDA_FORGE = {
    name: conda_forge.Tool(name=name, title=title, spec=spec, program=f"bin/{program}")
    for name, title, spec, program in (
        ("mongodb", "MongoDB", "mongodb", "mongod"),
        ("redis", "Redis", "redis-server", "redis-server"),
        ("valkey", "Valkey", "valkey-server", "valkey-server"),
    )
}
_MARIADB = "--no-defaults --datadir=$0 --user=$(id -un) --innodb-flush-log-at-trx-commit=2 --innodb-log-file-size=8M"


def dependency(scheme, port):
    """Return the table `[dependencies.NAME]` of a server."""
    program = "/usr/sbin/mariadbd" if scheme == "mariadb" else str(conda_forge.cached(OF_CONDA_FORGE[scheme]))
    if not shutil.which(program):
        pytest.skip(f"it needs {scheme}, which ci/stores.sh installs")
    if scheme == "mariadb":
        install = f"test -d $0/mysql || mariadb-install-db {_MARIADB} --auth-root-authentication-method=normal"
        serve = f"exec {program} {_MARIADB} --bind-address=127.0.0.1 --port={port} --socket=socket"
        return {
            "address": f"mariadb://localhost:{port}/shop",
            "command": ["sh", "-c", f"{install}; {serve}", "{state}"],
        }
    if scheme == "mongodb":
        options = ["--bind_ip", "127.0.0.1", "--nounixsocket", "--dbpath", "{state}"]
        return {"address": f"mongodb://localhost:{port}/shop", "command": [program, "--port", str(port), *options]}
    options = ["--bind", "127.0.0.1", "--appendonly", "yes", "--dir", "{state}"]
    return {"address": f"{scheme}://localhost:{port}", "command": [program, "--port", str(port), *options]}


if __name__ == "__main__":
    for tool in OF_CONDA_FORGE.values():
        conda_forge.program(tool)
