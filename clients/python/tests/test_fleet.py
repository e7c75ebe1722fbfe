"""How a client behaves as one of many: where it connects, how often, and when it returns."""

import socket
from types import SimpleNamespace
from typing import Any

import grpc
import pytest

from safefile import RetryPolicy, SafefileError
from safefile.access import Access
from safefile.replicas import Replicas
from safefile.retry import Retry
from safefile.settings import Settings
from safefile.silence import ReplicaExamination


def test_only_the_clients_of_one_name_spread(monkeypatch: pytest.MonkeyPatch) -> None:
    found = [(0, 0, 0, "", (host, 1)) for host in ("127.0.0.2", "127.0.0.3", "::1")]
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: found)

    def firsts(address: str | list[str]) -> set[str]:
        return {Replicas(address, Access(), Settings()).ordered(None, [])[0] for _ in range(100)}

    assert firsts("replicas.localhost:1") == {"127.0.0.2:1", "127.0.0.3:1"}
    assert firsts(["127.0.0.3:1", "127.0.0.2:1"]) == {"127.0.0.3:1"}


@pytest.mark.parametrize(("same", "verdict", "connections"), [("answered", "alive", 0), ("refused", "silent", 1)])
def test_only_an_unanswered_check_needs_a_new_connection(same: str, verdict: str, connections: int) -> None:
    probes: list[Any] = []

    def connect() -> Any:
        probes.append(SimpleNamespace(shows_life=False))
        return probes[-1]

    check: Any = SimpleNamespace(poll=lambda: same)
    examination = ReplicaExamination(check, connect)
    assert next(filter(None, (examination.tick() for _ in range(100)))) == verdict
    assert len(probes) == connections


def test_the_watches_of_a_lost_replica_return_over_a_second() -> None:
    def pause(*, is_endless: bool) -> float:
        retry = Retry(RetryPolicy(), lambda: 1.0)
        retry.persist(is_endless)
        return retry.pause_after(SafefileError(grpc.StatusCode.UNAVAILABLE, "away"))

    assert (pause(is_endless=True), pause(is_endless=False)) == pytest.approx((1.05, 0.05))
