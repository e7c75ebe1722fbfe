"""A thread inherits no lock, so a lead fences all changes of its client while its work runs."""

import asyncio
import contextvars
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from typing import Any

import fsspec
import pytest

from safefile import Client, HeldLock, SafefileError, aio
from tests.conftest import Replica
from tests.test_failover import using

ADVICE = "Give unrelated work a client of its own"


class Done(BaseException):
    """Ends `lead`, which would stand again after any Exception of a deposed leader."""


def deposed(client: Client, name: str, work: Callable[[Callable[[], object]], None]) -> None:
    """Runs `work` in a thread of a leader. Its argument breaks the leader's lock."""

    def lead(held: HeldLock) -> None:
        with ThreadPoolExecutor(1) as pool:
            error = pool.submit(work, lambda: client.locks.break_(held.lock_id, "a test")).exception()
        raise Done(error)

    with pytest.raises(Done) as done:
        client.lead(name, lead)
    if done.value.args[0]:
        raise done.value.args[0]


def test_the_threads_of_a_deposed_leader_change_nothing(real: Client, replica: Replica, folder: str) -> None:
    path = f"{folder}/a"
    fs = fsspec.filesystem("safefile", address=replica.address)

    def work(depose: Callable[[], object]) -> None:
        real.write(path, "in time")
        depose()
        changes: list[Callable[[], object]] = [
            lambda: real.write(path, "stale"),
            lambda: real.upload(path, b"stale"),
            lambda: real.tree_jobs.run("remove", path),
            lambda: real.run_restore(path, as_of=datetime.now(UTC)),
        ]
        for change in changes:
            with pytest.raises(SafefileError, match=ADVICE):
                change()
        with pytest.raises(SafefileError, match=ADVICE):
            fs.pipe(path, b"stale")
        with real.locks.hold(path) as own:
            for change in changes:
                with pytest.raises(SafefileError, match=ADVICE):
                    change()
            real.append(path, ", named", lock_id=own.lock_id)
        with Client(replica.address) as unrelated:
            unrelated.append(path, ", unrelated")

    deposed(real, f"{folder}/leader", work)
    real.append(path, ", afterwards")
    assert (replica.volume / path).read_text() == "in time, named, unrelated, afterwards"


def test_a_turn_lock_does_not_free_an_update_from_the_lead(real: Client, replica: Replica, folder: str) -> None:
    path = f"{folder}/a"
    real.write(path, "first")

    def work(depose: Callable[[], object]) -> None:
        def change(text: str) -> str:
            if text == "first":
                real.write(path, "rival")
            else:
                depose()
            return "stale"

        with pytest.raises(SafefileError, match=ADVICE):
            real.update_text(path, change, attempts=2)

    deposed(real, f"{folder}/leader", work)
    assert (replica.volume / path).read_text() == "rival"


def test_a_lead_does_not_fence_the_work_of_another(real: Client, replica: Replica, folder: str) -> None:
    def work(depose: Callable[[], object]) -> None:
        depose()
        real.lead(f"{folder}/second", lambda _: real.write(f"{folder}/a", "second"))

    deposed(real, f"{folder}/first", work)
    assert (replica.volume / folder / "a").read_text() == "second"


def test_a_task_outside_the_scope_of_an_asyncio_leader_is_fenced(replica: Replica, folder: str) -> None:
    async def main(client: Any) -> None:
        errors: list[BaseException | None] = []

        async def work(held: Any) -> None:
            if errors:
                return
            await client.locks.break_(held.lock_id, "a test")
            task = asyncio.create_task(client.write(f"{folder}/a", "stale"), context=contextvars.Context())
            try:
                await asyncio.wait([task])
            finally:
                await asyncio.wait([task])
                errors.append(task.exception())

        await client.lead(f"{folder}/leader", work)
        assert ADVICE in str(errors[0])

    using(aio.Client(replica.address), main)
    assert not (replica.volume / folder / "a").exists()
