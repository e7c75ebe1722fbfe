import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import PurePosixPath
from typing import Any

import grpc
import pytest

from safefile import Cancellation, Client, RetryPolicy, SafefileError, aio
from safefile.errors import failed_change
from tests.conftest import Replica
from tests.service import PATIENCE, serving


def count(text: str) -> str:
    return str(int(text) + 1)


@pytest.fixture
def short_turns(monkeypatch: pytest.MonkeyPatch) -> None:
    """A function that writes its own file waits until the turn has run out."""
    monkeypatch.setattr("safefile.update_state._TURN_SECONDS_MAX", 1.0)


def test_a_loser_gets_its_turn(real: Client, folder: str) -> None:
    def against_a_rival(old: bytes) -> bytes:
        if not any(real.locks.list(folder, client_locks_only=True)):
            real.append(folder, b"r")
        return old + b"!"

    assert real.update(folder, against_a_rival, initial=b"").content == b"rr!"
    assert real.update(folder, against_a_rival, attempts=2).content == b"rr!r!"
    assert not any(real.locks.list(folder, client_locks_only=True))


@pytest.mark.parametrize("is_enclosing", [False, True])
def test_only_a_lost_enclosing_lock_ends_an_update(real: Client, folder: str, is_enclosing: bool) -> None:
    def function(old: bytes) -> bytes:
        if turn := next(real.locks.list(folder, client_locks_only=True), None):
            real.locks.break_(held.lock_id if is_enclosing else turn.lock.lock_id, "a test")
        else:
            real.append(folder, b"r")
        return old + b"!"

    with real.locks.hold(f"{folder}-leader", ttl=300) as held:
        if is_enclosing:
            with pytest.raises(SafefileError, match=held.lock_id):
                real.update(folder, function, initial=b"")
        else:
            assert real.update(folder, function, initial=b"").content == b"rr!"


def test_functions_may_wait_for_each_other(real: Client, folder: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("safefile.updates._FUNCTION_SECONDS_MAX", 0.05)
    both = threading.Barrier(2)

    def meet(old: bytes) -> bytes:
        if not old:
            both.wait(PATIENCE)
        return old + b"x"

    with ThreadPoolExecutor(2) as pool:
        assert set(pool.map(lambda _: real.update(folder, meet, initial=b"").content, range(2))) == {b"x", b"xx"}


def test_no_count_is_lost(real: Client, folder: str) -> None:
    with ThreadPoolExecutor(4) as pool:
        done = list(pool.map(lambda _: real.update_text(folder, count, initial="0", attempts=1), range(16)))
    assert sorted(int(each.content) for each in done) == list(range(1, 17))
    assert real.read(folder)[0] == b"16"


def test_no_count_is_lost_with_asyncio(replica: Replica, folder: str) -> None:
    async def later(text: str) -> str:
        await asyncio.sleep(0)
        return count(text)

    async def main() -> bytes:
        async with aio.Client(replica.address) as client:
            path = PurePosixPath(folder)
            await asyncio.gather(*(client.update_text(path, each, initial="0") for each in [later, count] * 3))  # type: ignore[arg-type]
            return (await client.read(path))[0]

    assert asyncio.run(main()) == b"6"


@pytest.mark.usefixtures("short_turns")
def test_changes_from_outside_and_a_deletion_begin_new_rounds(real: Client, replica: Replica, folder: str) -> None:
    live, seen = replica.volume / folder, []
    live.write_bytes(b"no history")
    rivals: list[Callable[[], object]] = [
        lambda: live.write_bytes(b"outside"),
        lambda: real.remove(folder),
        lambda: real.write(folder, b"new"),
    ]

    def function(data: bytes) -> bytes:
        seen.append(data)
        if rivals:
            rivals.pop(0)()
        return data + b"!"

    assert real.update(folder, function, initial=b"initial").changed
    assert seen == [b"no history", b"outside", b"initial", b"new"]
    assert live.read_bytes() == b"new!"


@pytest.mark.usefixtures("short_turns")
def test_rounds_end(real: Client, folder: str) -> None:
    real.write(folder, b"")
    with pytest.raises(SafefileError) as raised:
        real.update(folder, lambda data: real.write(folder, data + b"x").file.sha256, attempts=3)
    assert (raised.value.reason, real.read(folder)[0]) == ("PRECONDITION_FAILED", b"xxx")


def test_what_writes_nothing(real: Client, folder: str) -> None:
    with pytest.raises(FileNotFoundError):
        real.update(folder, bytes)
    real.write(folder, b"\xff")
    same = real.update(folder, bytes)
    assert (same.changed, same.content, same.file.revision) == (False, b"\xff", 1)
    with pytest.raises(UnicodeDecodeError, match=f"{folder} is not UTF-8"):
        real.update_text(folder, count)
    wrong: Any = len
    with pytest.raises(TypeError, match="must return bytes"):
        real.update(folder, wrong)
    with pytest.raises(TypeError, match="takes no request_id"):
        real.update(folder, bytes, request_id="r")  # type: ignore[call-arg]
    calls = []

    def conflicting(data: bytes) -> bytes:
        calls.append(data)
        return real.write(folder, b"", if_revision=7).file.sha256

    with pytest.raises(SafefileError):
        real.update(folder, conflicting)
    cancel = Cancellation()

    def cancelling(_: bytes) -> bytes:
        cancel.cancel()
        return b"late"

    with pytest.raises(SafefileError) as raised:
        real.update(folder, cancelling, cancel=cancel)
    assert (raised.value.code, raised.value.outcome) == (grpc.StatusCode.CANCELLED, "NOT_COMMITTED")
    assert (len(calls), real.stat(folder).revision) == (1, 1)


def test_an_unknown_outcome_begins_no_round(real: Client, folder: str, monkeypatch: pytest.MonkeyPatch) -> None:
    write = real.write

    def unanswered(*args: Any, **options: Any) -> None:
        write(*args, **options)
        raise failed_change(SafefileError(grpc.StatusCode.UNAVAILABLE, "Socket closed"), "r")

    monkeypatch.setattr(real, "write", unanswered)
    with pytest.raises(SafefileError) as raised:
        real.update_text(folder, count, initial="0")
    assert (raised.value.outcome, real.read(folder)[0]) == ("UNKNOWN", b"1")


def test_the_deadline_ends_a_silent_read() -> None:
    with serving() as service, Client(service.address, retry=RetryPolicy(attempts_max=1)) as client:
        service.silent = True
        with pytest.raises(SafefileError, match="ran out of time") as raised:
            client.update("a", bytes, timeout=0.05)
    assert (raised.value.code, raised.value.outcome) == (grpc.StatusCode.DEADLINE_EXCEEDED, "NOT_COMMITTED")
