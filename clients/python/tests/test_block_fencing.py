"""A thread inherits no lock, so a block whose lock is lost fences all changes of its client."""

import contextlib
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from safefile import Client, SafefileError
from tests.conftest import Replica


def test_the_threads_of_a_block_change_nothing_after_its_loss(real: Client, replica: Replica, folder: str) -> None:
    path = f"{folder}/a"
    changes: list[Callable[[], object]] = [
        lambda: real.write(path, "stale"),
        lambda: real.upload(path, b"stale"),
        lambda: real.tree_jobs.run("remove", path),
    ]

    def in_own_block() -> None:
        with real.locks.hold(path):
            real.append(path, ", own block")

    with Client(replica.address) as other, real.locks.hold(path) as held, ThreadPoolExecutor(1) as pool:
        other.locks.break_(held.lock_id, "a test")
        other.write(path, "next holder")
        for change in changes:
            with pytest.raises(SafefileError, match="lock of a block of this client") as failed:
                pool.submit(change).result()
            assert failed.value.reason == "LOCK_LOST"
        pool.submit(in_own_block).result()
    real.append(path, ", afterwards")
    assert (replica.volume / path).read_text() == "next holder, own block, afterwards"


def test_the_end_of_a_block_fails_no_change_of_another_thread(real: Client, replica: Replica, folder: str) -> None:
    path, begun, released = f"{folder}/a", threading.Event(), threading.Event()

    def chunks() -> Iterator[bytes]:
        yield b"before"
        begun.set()
        assert released.wait(30)
        yield b" and after"

    with ThreadPoolExecutor(2) as pool:
        with real.locks.hold(path):
            uploading = pool.submit(real.upload, f"{folder}/b", chunks())
            waiting = pool.submit(real.write, path, "has waited")
            while not any(entry.waiters for entry in real.locks.list(path)):
                with contextlib.suppress(TimeoutError):
                    pytest.fail(f"the write has not waited: {waiting.exception(0.02)}")
            assert begun.wait(30)
        with real.locks.hold(f"{folder}/next"):
            released.set()
            uploading.result()
        waiting.result()
    assert [(replica.volume / folder / name).read_text() for name in "ab"] == ["has waited", "before and after"]
