"""One real replica, with a Redis of its own, for all tests that ask for it."""

import os
import re
import shutil
import stat
import subprocess
import tempfile
import threading
import tomllib
import uuid
from collections.abc import Iterator
from concurrent.futures import Future
from pathlib import Path
from typing import IO, NamedTuple

import fsspec
import pytest

from safefile import Client
from tests.service import PATIENCE

PROJECT = Path(__file__).resolve().parent.parent
ROOT = PROJECT.parent.parent
NOBODY = 65534


class Replica(NamedTuple):
    address: str
    volume: Path


def pytest_configure() -> None:
    # The package runs from its sources, so its entry points are not installed.
    project = tomllib.loads((PROJECT / "pyproject.toml").read_text())["project"]
    for protocol, name in project["entry-points"]["fsspec.specs"].items():
        fsspec.register_implementation(protocol, name, clobber=True)


@pytest.fixture(scope="session")
def replica() -> Iterator[Replica]:
    env = {name: value for name, value in os.environ.items() if not name.startswith(("SAFEFILE_", "OTEL_"))}
    env["REDIS_SERVER_BIN"] = subprocess.check_output([ROOT / "scripts/ensure-redis.sh"], text=True).strip()
    env["SAFEFILE_CONTENT_RULES_FILE"] = str(ROOT / "test/conformance/content-rules.yaml")
    node = shutil.which("node", path=f"{ROOT / 'node_modules/.bin'}:{env['PATH']}") or "node"
    # In memory where that is possible: these tests make thousands of changes, and none is about durability.
    memory = "/dev/shm"  # noqa: S108
    with tempfile.TemporaryDirectory(dir=memory if os.access(memory, os.W_OK) else None) as volume:
        command = [node, str(ROOT / "dist/services/server/main.js"), volume, "--listen", "127.0.0.1:0"]
        # Users do not run a replica as root. Only a checkout that nobody else may enter leaves no choice.
        if os.geteuid() == 0 and all(each.stat().st_mode & stat.S_IXOTH for each in (ROOT, *ROOT.parents)):
            os.chown(volume, NOBODY, NOBODY)
            command = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", *command]
        with subprocess.Popen(
            command, cwd=volume, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        ) as server:
            address: Future[str] = Future()
            threading.Thread(target=_follow, args=(server.stdout, address), daemon=True).start()
            try:
                yield Replica(address.result(PATIENCE), Path(volume))
            finally:
                server.terminate()
                server.wait(PATIENCE)


def _follow(log: IO[str], address: Future[str]) -> None:
    """Reads the whole log, so that the replica never waits for its reader."""
    lines = []
    for line in log:
        if not address.done():
            lines.append(line)
            if ready := re.search(r"is ready at (127\.0\.0\.1:\d+)", line):
                address.set_result(ready[1])
    if not address.done():
        address.set_exception(AssertionError(f"The replica did not start. Has `make build` run?\n{''.join(lines)}"))


@pytest.fixture(scope="session")
def real(replica: Replica) -> Iterator[Client]:
    with Client(replica.address) as client:
        yield client


@pytest.fixture
def folder() -> str:
    """A name in the volume that no other test uses."""
    return uuid.uuid4().hex
