"""The programs of the README, and one that was written for version 0.2.0."""

import re
import subprocess
from pathlib import Path

import pytest

from tests.conftest import PROJECT, Replica

BLOCKS = re.findall(r"^```python\n(.*?)^```$", (PROJECT / "README.md").read_text(), re.MULTILINE | re.DOTALL)
RELEASED = "a3f2ff7a0b3eb484ba26b39f459695fb18013559"


@pytest.fixture(autouse=True)
def _environment(replica: Replica, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SAFEFILE_ADDRESS", replica.address)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    for name in ("SAFEFILE_PROFILE", "SAFEFILE_TOKEN_FILE", "SAFEFILE_DIRECTORY"):
        monkeypatch.delenv(name, raising=False)


def run(program: str, replica: Replica) -> None:
    exec(program.replace("127.0.0.1:7420", replica.address), {"__name__": "__main__"})  # noqa: S102


def test_the_readme(replica: Replica, capsys: pytest.CaptureFixture[str]) -> None:
    assert BLOCKS[0].count("\n") <= 12
    for program in (BLOCKS[0], *BLOCKS[:4]):
        run(program, replica)
    assert capsys.readouterr().out.splitlines() == ["1", "2", "first", "{'on': True}", "8"]
    names = {path.name for path in (replica.volume / "sales").iterdir()}
    assert names == {"all.parquet", "south.csv"}


def test_the_example_of_version_0_2(replica: Replica, capsys: pytest.CaptureFixture[str]) -> None:
    command = ["git", "-C", str(PROJECT), "show", f"{RELEASED}:clients/python/example/example.py"]
    shown = subprocess.run(command, capture_output=True, text=True)
    if shown.returncode != 0:
        pytest.skip("this copy has no git history")
    run(shown.stdout, replica)
    assert capsys.readouterr().out.splitlines()[-1] == "restore: 3 of 3 files, SUCCEEDED"
