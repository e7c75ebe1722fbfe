"""The programs of the README."""

import re
from pathlib import Path

import pytest

from tests.conftest import PROJECT, Replica

BLOCKS = re.findall(r"^```python\n(.*?)^```$", (PROJECT / "README.md").read_text(), re.MULTILINE | re.DOTALL)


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
