"""What the conformance cases cannot show: one name with several addresses, generated stubs, calls without repeats."""

import asyncio
import socket
import subprocess
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path
from typing import Any

import grpc
import pytest

from safefile import Cancellation, Client, RetryPolicy, SafefileError, aio
from safefile.access import Access
from safefile.aio.connection import awaited
from safefile.failover import status_of
from safefile.replicas import Replicas
from safefile.settings import Settings
from safefile.v1.file_ops_service_pb2 import WriteFileRequest
from safefile.v1.file_ops_service_pb2_grpc import FileOpsServiceStub
from tests.service import PATIENCE, serving

NAME = "replicas.localhost"
both_clients = pytest.mark.parametrize("kind", [Client, aio.Client], ids=["blocking", "aio"])


def using(client: Any, work: Callable[[Any], Awaitable[None]]) -> None:
    async def main() -> None:
        try:
            await asyncio.wait_for(work(client), PATIENCE)
        finally:
            await awaited(client.close())

    asyncio.run(main())


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """What a lookup finds. Without any, it fails."""
    found = ["127.0.0.2", "127.0.0.3"]

    def look_up(host: str, port: int, **_: object) -> list[Any]:
        if not found:
            raise socket.gaierror
        return [(0, 0, 0, "", (each, port)) for each in found]

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    return found


@pytest.fixture(autouse=True)
def in_order(monkeypatch: pytest.MonkeyPatch) -> None:
    """Even on a busy machine, the second replica does not overtake the first."""
    for name in ("probe._HEAD_START_SECONDS", "probe._ANSWER_SECONDS_MAX", "replicas._LOOKUP_SECONDS_MAX"):
        monkeypatch.setattr(f"safefile.{name}", PATIENCE)
    monkeypatch.setattr(Replicas, "_shuffled", lambda _, found: found)


@both_clients
@pytest.mark.parametrize("scheme", ["", "dns:///"])
def test_one_name_fails_over_with_its_tls_name(kind: Any, scheme: str, hosts: list[str], tmp_path: Path) -> None:
    key, ca = tmp_path / "key", tmp_path / "ca"
    command = f"openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN={NAME}".split()
    subprocess.run([*command, "-keyout", key, "-out", ca], check=True, capture_output=True)
    tls = grpc.ssl_server_credentials([(key.read_bytes(), ca.read_bytes())])

    async def work(client: Any) -> None:
        await awaited(client.write("a", b""))
        a.failures, hosts[1] = 2, "127.0.0.4"
        for _ in range(2):
            await awaited(client.write("a", b""))
        assert [len(each.requests) for each in (a, b, c)] == [2, 0, 2]
        hosts.clear()
        c.failures = 3
        await awaited(client.write("a", b""))
        assert len(a.requests) == 3

    async def refused(client: Any) -> None:
        with pytest.raises(SafefileError) as raised:
            await awaited(client.write("a", b""))
        assert (raised.value.code, raised.value.outcome) == (grpc.StatusCode.UNAVAILABLE, "NOT_COMMITTED")

    with serving("127.0.0.2:0", tls) as a:
        port = a.address.partition(":")[2]
        with serving(f"127.0.0.3:{port}", tls) as b, serving(f"127.0.0.4:{port}", tls) as c:
            using(kind(f"{scheme}other.localhost:{port}", ca=ca, retry=RetryPolicy(1)), refused)
            using(kind(f"{scheme}{NAME}:{port}", ca=ca), work)


@both_clients
def test_a_generated_stub_fails_over(kind: Any) -> None:
    async def work(client: Any) -> None:
        stub: Any = FileOpsServiceStub(client.channel)
        with pytest.raises(grpc.RpcError):
            await awaited(stub.WriteFile(WriteFileRequest()))
        await awaited(stub.WriteFile(WriteFileRequest()))

    with serving() as a, serving() as b:
        a.failures = 2
        using(kind([a.address, b.address]), work)


@both_clients
def test_a_closed_connection_costs_no_attempt(kind: Any) -> None:
    async def work(client: Any) -> None:
        await awaited(client.write("a", b""))
        a.stop()
        while client.channel.failover.current():  # noqa: ASYNC110 - gRPC has no event for this
            await asyncio.sleep(0.01)
        await awaited(client.upload("a", iter([b"x"])))

    with serving() as a, serving() as b:
        using(kind([a.address, b.address], retry=RetryPolicy(1)), work)


@pytest.fixture
def silent() -> Iterator[list[str]]:
    with socket.create_server(("127.0.0.1", 0)) as a, socket.create_server(("127.0.0.1", 0)) as b:
        yield [f"127.0.0.1:{each.getsockname()[1]}" for each in (a, b)]


@both_clients
def test_the_wait_for_a_replica_ends_with_its_call(kind: Any, silent: list[str]) -> None:
    async def work(client: Any) -> None:
        with pytest.raises(SafefileError, match="No replica accepted") as raised:
            await awaited(client.stat("a", timeout=0.05))
        assert raised.value.code is grpc.StatusCode.DEADLINE_EXCEEDED
        cancel = Cancellation()
        cancel.cancel()
        with pytest.raises(SafefileError, match="cancelled"):
            await awaited(client.read("a", cancel=cancel))

    using(kind(silent), work)


@both_clients
def test_a_dropped_watch_ends(kind: Any) -> None:
    async def work(client: Any) -> None:
        watch = client.watch()
        await awaited(next(watch) if kind is Client else anext(watch))
        assert await asyncio.to_thread(a.waiting.acquire, timeout=PATIENCE)
        del watch
        assert await asyncio.to_thread(a.left.wait, PATIENCE)

    with serving() as a, serving() as b:
        using(kind([a.address, b.address]), work)


def test_the_names_of_a_list_are_looked_up_again(hosts: list[str]) -> None:
    replicas = Replicas([f"{NAME}:1", "127.0.0.9:2"], Access(token="secret"), Settings())
    # A token in plain text stays on this machine, and a failed lookup keeps the last address.
    for found in (["127.0.0.4"], ["192.0.2.1"], []):
        hosts[:] = found
        assert replicas.ordered(None, []) == ["127.0.0.4:1", "127.0.0.9:2"]


def test_a_name_behind_a_proxy_is_left_to_the_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("grpc_proxy", "http://proxy.example:1")
    for exempt, is_direct in (("other.example", False), ("other.example, files.example", True)):
        monkeypatch.setenv("no_grpc_proxy", exempt)
        assert Replicas("a.files.example:1", Access(), Settings()).may_be_several == is_direct


@pytest.mark.parametrize(
    ("code", "text"),
    [(grpc.StatusCode.UNKNOWN, "Stream removed"), (grpc.StatusCode.CANCELLED, "Received RST_STREAM with error code 8")],
)
def test_the_end_of_a_connection_is_unavailable(code: grpc.StatusCode, text: str) -> None:
    assert SafefileError.from_call(status_of(code, text)).code is grpc.StatusCode.UNAVAILABLE
