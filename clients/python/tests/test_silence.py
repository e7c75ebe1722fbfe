"""The rule for a single address. The conformance cases run it behind a real balancer."""

from types import SimpleNamespace
from typing import Any

from safefile.silence import ConnectionExamination, Patience


def verdict(same: str, new_answers_from: int, patience: Patience | None = None) -> tuple[str, int] | None:
    """The verdict with its tick. A connection that is made at tick `new_answers_from` or later gets an answer."""

    def connect() -> Any:
        return SimpleNamespace(was_answered=tick >= new_answers_from, close=bool)

    check: Any = SimpleNamespace(poll=lambda: same)
    examination = ConnectionExamination(check, connect, patience or Patience())
    for tick in range(1, 100):
        if found := examination.tick():
            return found, tick
    return None


def test_neither_a_frozen_replica_nor_a_busy_event_loop_ends_calls() -> None:
    assert (verdict("waiting", 100), verdict("paused", 0), verdict("answered", 0)) == (None, None, ("alive", 1))


def test_the_old_connection_gets_a_second_more_than_a_new_one() -> None:
    assert verdict("waiting", 31) == ("silent", 36)


def test_patience_doubles() -> None:
    patience = Patience()
    assert [verdict("waiting", 0, patience) for _ in range(2)] == [("silent", 12), ("silent", 24)]
