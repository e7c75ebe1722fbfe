import json
import threading
from concurrent.futures import ThreadPoolExecutor

import safefile
from safefile.testing import Cluster

from worker import LEAD, Worker, count_words


def test_a_word_may_span_chunks() -> None:
    assert count_words([b"one t", b"", b"w", b"o ", b"three", b" four"]) == 4


def test_the_work_goes_on_after_the_lead_was_lost(safefile_cluster: Cluster) -> None:
    client, stop = safefile_cluster.client, safefile.Cancellation()

    def store(name: str, text: str) -> None:
        entry = json.dumps({"name": name})
        client.transaction(safefile.Transaction().write(f"documents/{name}", text).write(f"index/{name}.json", entry))

    def reaches(totals: dict[str, int]) -> bool:
        states = client.follow("totals.json", cancel=stop)
        return any(json.loads(data) == totals for state in states for data, _ in state.files.values())

    timeout = threading.Timer(60, stop.cancel)
    timeout.start()
    # A lead fences all changes of its client, so the worker needs its own.
    with safefile.Client(safefile_cluster.addresses) as own, ThreadPoolExecutor() as pool:
        try:
            store("a", "one two")
            pool.submit(Worker(own).run, stop)
            assert reaches({"documents": 1, "words": 2})

            leader = client.leader(LEAD)
            assert leader is not None
            client.locks.break_(leader.lock_id, "a test")
            store("b", "three")
            assert reaches({"documents": 2, "words": 3})
        finally:
            timeout.cancel()
            stop.cancel()
