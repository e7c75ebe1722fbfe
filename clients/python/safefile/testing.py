"""A real cluster for a test, from `safefile-server dev`. pytest loads this module as a plugin."""

import json
import os
import subprocess
import tempfile
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from safefile.client import Client

_READY_SECONDS_MAX = 120


@dataclass(frozen=True)
class Cluster:
    """Running replicas and a client of them all. `pids` are their first processes: a killed replica starts again."""

    client: Client
    addresses: list[str]
    pids: list[int]
    console: str
    volume: Path


@contextmanager
def start_cluster(*, replicas: int = 1, env: Mapping[str, str] | None = None) -> Iterator[Cluster]:
    """Runs `safefile-server` from the PATH on an empty volume, until the block ends or this process is killed.

    `env` has further variables for the server, such as settings. It inherits no `SAFEFILE_*` variable.
    """
    command = ["safefile-server", "dev", "--json", "--until-stdin-closes", f"--replicas={replicas}"]
    env = {name: value for name, value in os.environ.items() if not name.startswith("SAFEFILE_")} | dict(env or {})
    with tempfile.TemporaryFile() as log:
        try:
            server = subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
        except FileNotFoundError:
            raise RuntimeError("safefile-server was not found. Install the server, and put it on the PATH.") from None
        with server:
            late = threading.Timer(_READY_SECONDS_MAX, server.kill)
            try:
                late.start()
                line = server.stdout and server.stdout.readline()
                late.cancel()
                if not line:
                    log.seek(0)
                    reason = log.read().decode(errors="replace") or "It was not ready in time."
                    raise RuntimeError(f"safefile-server dev did not start:\n{reason}")
                facts = json.loads(line)
                with Client(facts["addresses"]) as client:
                    yield Cluster(client, facts["addresses"], facts["pids"], facts["console"], Path(facts["volume"]))
            finally:
                late.cancel()
                # Closing stdin is not enough while a forked child of the test holds the pipe.
                server.terminate()


@pytest.fixture
def safefile_cluster() -> Iterator[Cluster]:
    """One replica on an empty volume, for this test alone."""
    with start_cluster() as cluster:
        yield cluster


@pytest.fixture
def safefile_client(safefile_cluster: Cluster) -> Client:
    """The client of `safefile_cluster`."""
    return safefile_cluster.client
