"""Tools from conda packages, here from a mirror in a folder, and Toxiproxy, here with a script in the place of Go."""

import io
import json
import os
import re
import subprocess
import sys
import tarfile
import zipfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pyarrow
import pytest

from onceproof.harness.artifacts import conda_forge, pins, postgresql, tool_cache, toxiproxy
from onceproof.harness.base import paths
from onceproof.harness.base.errors import HarnessError
from tests.unit.test_package import ROOT, stubs

_PLACEHOLDER = "/build/" + "placehold_" * 24
_TOOL = conda_forge.POSTGRESQL


def packed(files: dict[str, bytes], mode: str = "w") -> bytes:
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode=mode) as tar:
        for name, data in files.items():
            member = tarfile.TarInfo(name)
            member.size, member.mode = len(data), 0o555
            tar.addfile(member, io.BytesIO(data))
    return content.getvalue()


@pytest.fixture
def mirror(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A mirror with PostgreSQL as two pinned packages, one of each format, and an empty cache."""
    folder = tmp_path / "mirror" / "noarch"
    folder.mkdir(parents=True)
    files = {"bin/postgres": f"ELF\0{_PLACEHOLDER}/share\0end".encode(), "etc/a.conf": f"dir={_PLACEHOLDER}\n".encode()}
    listed = [
        {"_path": name, "prefix_placeholder": _PLACEHOLDER, "file_mode": mode}
        for name, mode in zip(files, ("binary", "text"), strict=True)
    ]
    with zipfile.ZipFile(folder / "server-1-0.conda", "w") as outer:
        for name, part in (("pkg", files), ("info", {"info/paths.json": json.dumps({"paths": listed}).encode()})):
            outer.writestr(f"{name}-server-1-0.tar.zst", pyarrow.compress(packed(part), "zstd", asbytes=True))
    (folder / "initdb-1-0.tar.bz2").write_bytes(packed({"bin/initdb": b"initdb"}, "w:bz2"))
    packages = [{"path": f"noarch/{each.name}", "sha256": pins.sha256(each), "bytes": 1} for each in folder.iterdir()]
    monkeypatch.setattr(conda_forge, "_pinned", lambda _tool: packages)
    monkeypatch.setenv("ONCEPROOF_CONDA_FORGE", folder.parent.as_uri())
    monkeypatch.setenv("ONCEPROOF_HOME", str(tmp_path / "home"))
    return folder


def kept() -> list[str]:
    return sorted(each.name for each in (paths.home() / "tools").iterdir() if each.suffix != ".lock")


def test_packages_are_unpacked_for_their_final_place(mirror: Path) -> None:
    program = conda_forge.program(_TOOL)
    prefix = program.parents[1]
    assert program.read_bytes() == b"ELF\0" + f"{prefix}/share".encode().ljust(len(_PLACEHOLDER) + 6, b"\0") + b"\0end"
    assert os.access(program, os.X_OK)
    assert (prefix / "etc" / "a.conf").read_text() == f"dir={prefix}\n"
    assert sorted(each.name for each in prefix.glob("[!.]*/*")) == ["a.conf", "initdb", "postgres"]
    assert kept() == [prefix.name]


def test_a_cache_is_moved_and_a_program_copied_without_a_download(mirror, tmp_path, monkeypatch):
    conda_forge.program(_TOOL)
    mirror.rename(tmp_path / "gone")
    monkeypatch.setenv("ONCEPROOF_HOME", str(paths.home().rename(tmp_path / "a longer home")))
    monkeypatch.setattr(postgresql, "PUBLIC", tmp_path / "public")
    for prefix in (conda_forge.program(_TOOL).parents[1], postgresql.public_copy().parent):
        assert f"\0{prefix}/share\0".encode() in (prefix / "bin/postgres").read_bytes()
        assert (prefix / "etc/a.conf").read_text() == f"dir={prefix}\n"
    assert prefix.parent == tmp_path / "public" and (prefix / "bin/postgres").stat().st_mode & 0o777 == 0o755


def test_a_package_with_a_wrong_hash_is_refused_and_nothing_is_kept(mirror: Path) -> None:
    (mirror / "initdb-1-0.tar.bz2").write_bytes(packed({"bin/initdb": b"another"}, "w:bz2"))
    with pytest.raises(HarnessError, match=r"^PostgreSQL from conda-forge: initdb-1-0.tar.bz2 has the wrong SHA-256"):
        conda_forge.program(_TOOL)
    assert kept() == []


def test_a_package_that_the_mirror_lacks_is_named(mirror: Path) -> None:
    (mirror / "server-1-0.conda").unlink()
    with pytest.raises(HarnessError, match=r"^PostgreSQL from conda-forge: server-1-0.conda was not downloaded: .*$"):
        conda_forge.program(_TOOL)
    assert kept() == []


def test_a_cache_whose_path_does_not_fit_into_a_program(mirror: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ONCEPROOF_HOME", str(mirror / ("x" * 240)))
    with pytest.raises(HarnessError, match=r"the path of its folder is longer than 247 bytes$"):
        conda_forge.program(_TOOL)


def test_a_tool_is_made_once_and_not_from_what_a_killed_process_left(mirror: Path) -> None:
    (paths.home() / "tools" / ".tool" / "content").mkdir(parents=True)
    (paths.home() / "tools" / ".tool" / "content" / "half").touch()
    made = []

    def fill(content: Path, _scratch: Path) -> None:
        made.append(list(content.iterdir()))
        (content / "program").touch()

    with ThreadPoolExecutor(4) as pool:
        found = set(pool.map(lambda _: tool_cache.kept("tool", "program", fill), range(4)))
    assert (found, made, kept()) == ({paths.home() / "tools" / "tool" / "program"}, [[]], ["tool"])


def test_postgresql_is_downloaded_only_if_the_machine_has_none(
    mirror: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(postgresql, "_DEBIAN", tmp_path / "debian")
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    assert postgresql.programs() == conda_forge.cached(_TOOL).parent
    for version, programs in (("9.6", "postgres initdb"), ("15", "postgres initdb"), ("17", "psql")):
        (tmp_path / "debian" / version).mkdir(parents=True)
        stubs(tmp_path / "debian" / version / "bin", **dict.fromkeys(programs.split(), ""))
    assert postgresql.programs() == tmp_path / "debian" / "15" / "bin"
    stubs(tmp_path / "bin", postgres="", initdb="")
    assert postgresql.programs() == tmp_path / "bin"


def go(version: str, module_sum: str) -> str:
    return f"""case "$1" in
        version) echo go version go{version} linux/amd64 ;;
        mod) echo '{{"Sum": "{module_sum}", "Dir": "/"}}' ;;
        build) until [ "$1" = -o ]; do shift; done; mkdir "$GOCACHE" && echo "CGO_ENABLED=$CGO_ENABLED" >"$2" ;;
    esac"""


def test_only_the_program_is_kept_of_a_build(mirror: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", stubs(mirror / "bin", go=go("1.23.0", pins.kept()["modules"][toxiproxy.MODULE])))
    assert toxiproxy.program().read_text() == "CGO_ENABLED=0\n"
    assert kept() == ["toxiproxy-2.12.0"]
    assert list(toxiproxy.cached().parent.iterdir()) == [toxiproxy.cached()]


def test_a_module_with_a_wrong_sum_is_not_built(mirror: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", stubs(mirror / "bin", go=go("1.24.4", "h1:other")))
    with pytest.raises(HarnessError, match=r"^Toxiproxy: \S+@v2.12.0 has the wrong checksum, so it is not used; "):
        toxiproxy.program()
    assert kept() == []


def test_a_go_that_is_too_old_is_not_used(mirror: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", stubs(mirror / "bin", go=go("1.22.9", "")))
    (mirror / "server-1-0.conda").unlink()
    with pytest.raises(HarnessError, match=r"^Go from conda-forge: "):
        toxiproxy.program()


@pytest.mark.parametrize("tool", conda_forge.TOOLS, ids=lambda tool: tool.name)
def test_each_tool_is_pinned(tool: conda_forge.Tool) -> None:
    packages = pins.kept()["conda"][tool.name]["linux-64"]
    name, version = tool.spec.removesuffix("*").split()
    assert sum(each["path"].startswith(f"linux-64/{name}-{version}") for each in packages) == 1
    assert all(re.fullmatch(r"[0-9a-f]{64}", each["sha256"]) for each in packages)


def test_a_wheel_of_uv_with_a_wrong_hash_is_refused(tmp_path: Path) -> None:
    version = (ROOT / "ci" / "uv.lock").read_text().split()[0].removeprefix("uv==")
    wheel = tmp_path / f"uv-{version}-py3-none-manylinux_2_17_{os.uname().machine}.whl"
    wheel.write_text("another")
    (tmp_path / "index.html").write_text(f'<a href="{wheel.as_uri()}">')
    done = subprocess.run(
        [sys.executable, "-B", ROOT / "ci" / "bootstrap.py", "uv", tmp_path],
        env={"UV_DEFAULT_INDEX": f"{(tmp_path / 'index.html').as_uri()}#"},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    says = "setup: missing: uv: the wheel of uv has the wrong SHA-256, so it is not used\n"
    assert (done.returncode, done.stdout, done.stderr) == (2, "", says)


@pytest.mark.long
def test_a_platform_without_pins_gets_what_the_solver_chooses(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("ONCEPROOF_HOME", str(tmp_path))
    monkeypatch.setattr(conda_forge, "_pinned", lambda _tool: [])
    done = subprocess.run([conda_forge.program(_TOOL), "-V"], env={}, capture_output=True, text=True, check=True)
    assert done.stdout.startswith("postgres (PostgreSQL) 18.")
    assert re.search(r"PostgreSQL for linux-\w+ is not pinned", capsys.readouterr().err)
