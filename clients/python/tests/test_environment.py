import os
import sys
from pathlib import Path

import grpc
import pytest

from safefile import Client
from safefile.environment import settings_of
from tests.service import serving

CONFIG = """
profile: usual
profiles:
  usual: { addresses: [usual:1], ca: ca.pem, tokenCommand: [login] }
  no: { addresses: [no:1], tokenFile: ../token }
  2026-01-01: { certificate: c.pem, key: c.key }
"""


def configure(home: Path, text: str, encoding: str = "utf-8") -> Path:
    folder = home / ".config/safefile"
    folder.mkdir(parents=True)
    (folder / "config.yaml").write_text(text, encoding)
    return folder


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-be", "latin-1"])
def test_another_encoding_is_refused(tmp_path: Path, encoding: str) -> None:
    configure(tmp_path, CONFIG + ("# é" if encoding == "latin-1" else ""), encoding)
    with pytest.raises(ValueError, match="not text in UTF-8"):
        settings_of(None, {"HOME": str(tmp_path)})


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_the_rules_of_the_command(tmp_path: Path, encoding: str) -> None:
    folder = configure(tmp_path, CONFIG, encoding)

    def found(profile: str | None = None, **variables: str) -> object:
        return settings_of(profile, {"HOME": str(tmp_path), "XDG_CONFIG_HOME": "relative", **variables})

    usual = {"addresses": ["usual:1"], "ca": f"{folder}/ca.pem"}
    named = {"addresses": ["no:1"], "tokenFile": f"{folder.parent}/token"}
    identity = {"certificate": f"{folder}/c.pem", "key": f"{folder}/c.key"}
    assert found() == usual | {"tokenCommand": ["login"]}
    assert found(SAFEFILE_TOKEN_FILE="t") == usual | {"tokenFile": "t"}
    assert found(SAFEFILE_ADDRESS="a:1,b:1") == {"addresses": ["a:1", "b:1"]}
    assert found(SAFEFILE_ADDRESS="ipv4:a:1,b:1") == {"addresses": ["ipv4:a:1,b:1"]}
    assert found(SAFEFILE_PROFILE="no") == named
    assert found(SAFEFILE_PROFILE="no", SAFEFILE_ADDRESS="a:1") == named | {"addresses": ["a:1"]}
    assert found("no", SAFEFILE_ADDRESS="", SAFEFILE_TOKEN_FILE="t") == named
    assert found("2026-01-01", SAFEFILE_ADDRESS="a:1") == identity | {"addresses": ["a:1"]}
    assert found(XDG_CONFIG_HOME=str(tmp_path / "none")) == {}
    with pytest.raises(ValueError, match="SAFEFILE_PROFILE is empty"):
        found(SAFEFILE_PROFILE="")


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("", "must hold `profiles`"),
        ("profiles: {a: {}, a: {}}", "is no YAML"),
        ("profiles: {b: {}}", 'has no profile "a", only: b'),
        ("profiles: {a: {token: x}}", 'has "token" in profile "a"'),
        ("profiles: {a: {addresses: 'a:1'}}", "a list of texts as addresses"),
        ("profiles: {a: {ca: 1}}", "a text as ca"),
        ("profiles: {ä: {}}", "save the file as UTF-8"),
    ],
)
def test_mistakes(tmp_path: Path, text: str, words: str) -> None:
    configure(tmp_path, text, "latin-1")
    with pytest.raises(ValueError, match=words):
        settings_of("a", {"HOME": str(tmp_path)})


def test_a_token_is_kept_until_it_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / ".config"))
    token = tmp_path / "token"
    with serving() as service:
        program = f'[{sys.executable}, -Sc, "print(open({os.fspath(token)!r}).read())"]'
        configure(tmp_path, f"profiles: {{a: {{addresses: ['{service.address}'], tokenCommand: {program}}}}}")
        token.write_text("old")
        with Client.from_environment("a") as client:
            token.write_text("new")
            client.write("a", b"")
            service.failures, service.failure_code = 2, grpc.StatusCode.UNAUTHENTICATED
            client.write("a", b"")
    assert [each["authorization"] for each in service.metadata] == ["Bearer old", "Bearer old", "Bearer new"]
