import asyncio
import threading
import time
import uuid
from typing import Any

import grpc
import pytest

from safefile import Cancellation, Client, HeldLock, SafefileError, aio
from safefile.aio.connection import awaited
from safefile.errors import Details
from safefile.renewal import Renewal
from safefile.v1.lock_service_pb2 import HeldTarget, Lock
from tests.conftest import Replica
from tests.service import PATIENCE
from tests.test_failover import both_clients, using
from tests.test_retry import Clock

LOCK = Lock(lock_id="l", targets=[HeldTarget(fencing_token=7)])
LOST = SafefileError(grpc.StatusCode.ABORTED, "m", Details(reason="LOCK_LOST"))


def renewal(clock: Clock | None = None) -> Renewal:
    """Renews every 0.1 s. The lock runs out only when the test moves the clock."""
    clock = clock or Clock()
    return Renewal(0.3, clock.now, clock)


def released() -> bool:
    return True


def unreachable() -> bool:
    raise SafefileError(grpc.StatusCode.UNAVAILABLE, "m")


def test_it_is_renewed_until_it_is_released() -> None:
    renewals: list[float] = []
    twice = threading.Event()

    def renew(timeout: float, cancel: Cancellation) -> None:
        renewals.append(timeout)
        if len(renewals) == 2:
            twice.set()

    with HeldLock(LOCK, renewal(), renew, released) as held:
        assert (held.lock_id, held.fencing_token) == ("l", 7)
        assert twice.wait(PATIENCE)
    assert held.lost is None
    assert not held.release()
    seen = len(renewals)
    time.sleep(0.3)
    assert len(renewals) == seen


def test_a_loss_is_told_and_fails_the_block() -> None:
    def renew(timeout: float, cancel: Cancellation) -> None:
        raise LOST

    told = threading.Event()

    def work() -> None:
        with HeldLock(LOCK, renewal(), renew, released) as held:
            held.cancellation.add(told.set)
            assert told.wait(PATIENCE)
            assert held.lost is LOST

    with pytest.raises(SafefileError) as raised:
        work()
    assert raised.value is LOST


def test_a_release_that_fails_is_no_failure_of_what_was_done() -> None:
    with HeldLock(LOCK, renewal(), lambda _, __: None, unreachable):
        pass


def test_it_is_lost_when_its_time_runs_out_under_a_renewal() -> None:
    clock = Clock()
    renewing = threading.Event()

    def renew(timeout: float, cancel: Cancellation) -> None:
        renewing.set()
        cancel.wait(PATIENCE)

    def work() -> None:
        with HeldLock(LOCK, renewal(clock), renew, released):
            assert renewing.wait(PATIENCE)
            clock.now += 0.4

    with pytest.raises(SafefileError) as raised:
        work()
    assert raised.value.reason == "LOCK_LOST"
    with HeldLock(LOCK, renewal(clock), renew, released) as held:
        assert held.lost is None
        held.release()
        clock.now += 0.4
        # A lock that expires after its release is not lost.
        assert held.lost is None


def test_any_failure_of_a_renewal_may_be_over_by_the_next() -> None:
    failures = iter([ValueError("broken")])
    renewed = threading.Event()

    def renew(timeout: float, cancel: Cancellation) -> None:
        for failure in failures:
            raise failure
        renewed.set()

    def release() -> bool:
        raise ValueError("broken")

    with HeldLock(LOCK, renewal(), renew, release):
        assert renewed.wait(PATIENCE)


def test_it_is_lost_when_its_time_runs_out_while_the_loop_stands_still() -> None:
    async def renew(timeout: float) -> None:
        pass

    async def release() -> bool:
        return True

    async def main() -> None:
        clock = Clock()
        async with aio.HeldLock(LOCK, renewal(clock), renew, release):
            clock.now += 0.4

    with pytest.raises(SafefileError) as raised:
        asyncio.run(main())
    assert raised.value.reason == "LOCK_LOST"


@both_clients
def test_the_first_renewal(kind: Any, real: Client, replica: Replica, folder: str) -> None:
    """A lock that has ended before it is acquired again, and a cancellation releases it."""
    cancel, seen = Cancellation(), []

    def before_each_call() -> str:
        for entry in real.locks.list(folder):
            seen.append(entry.lock.lock_id)
            if len(seen) == 1:
                real.locks.break_(entry.lock.lock_id, "a test")
            else:
                cancel.cancel()
        return "token"

    async def work(client: Any) -> None:
        with pytest.raises(SafefileError, match="cancelled"):
            await awaited(client.locks.hold(folder, ttl=300, request_id=str(uuid.uuid4()), cancel=cancel))

    using(kind(replica.address, token=before_each_call), work)
    assert (len(set(seen)), list(real.locks.list(folder))) == (2, [])


def test_a_loss_is_told_asynchronously() -> None:
    async def renew(timeout: float) -> None:
        raise LOST

    async def release() -> bool:
        return unreachable()

    async def main() -> None:
        held = aio.HeldLock(LOCK, renewal(), renew, release)
        told = asyncio.Event()
        held.cancellation.add(told.set)
        async with held:
            await asyncio.wait_for(told.wait(), PATIENCE)

    with pytest.raises(SafefileError) as raised:
        asyncio.run(main())
    assert raised.value is LOST
