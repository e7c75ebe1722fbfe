"""Counts the words of each new document, and keeps totals.json up to date.

Start any number of these. One leads, and the others take over when it ends or hangs.
"""

import json
import logging
import signal
import sys
from collections.abc import Iterable

import safefile

LEAD = "leaders/worker"
log = logging.getLogger("worker")


def count_words(chunks: Iterable[bytes]) -> int:
    words, is_in_word = 0, False
    for chunk in filter(None, chunks):
        words += len(chunk.split())
        if is_in_word and not chunk[:1].isspace():
            words -= 1
        is_in_word = not chunk[-1:].isspace()
    return words


class Worker:
    def __init__(self, client: safefile.Client) -> None:
        self.client = client

    def run(self, cancel: safefile.Cancellation | None = None) -> None:
        """Waits for the lead, works, and stands again whenever the lead is lost or the service is away."""
        log.info("standing by")
        self.client.lead(LEAD, self.work, cancel=cancel)

    def work(self, held: safefile.HeldLock) -> None:
        """The lead fences each write in here: a deposed worker cannot replace the totals of its successor."""
        log.info("leading")
        while not held.cancellation.cancelled:
            try:
                self.keep_totals(held)
            except safefile.SafefileError as error:
                # A restore holds its tree, perhaps for longer than a write waits. The index may differ afterwards.
                if error.reason != "LOCK_TIMEOUT":
                    raise
                log.info("beginning again: %s", error)

    def keep_totals(self, held: safefile.HeldLock) -> None:
        # The first state has all that was left undone, so the worker keeps no progress of its own.
        for index in self.client.follow("index", cancel=held.cancellation):
            totals = {"documents": len(index.files), "words": 0}
            for path, (data, file) in index.files.items():
                entry = json.loads(data)
                if "words" in entry:
                    totals["words"] += entry["words"]
                else:
                    totals["words"] += self.count(path, entry, file.etag)
            self.client.write("totals.json", json.dumps(totals))

    def count(self, path: str, entry: dict[str, object], etag: str) -> int:
        """Adds the number of words to an entry of the index, and returns it."""
        try:
            with self.client.download(f"documents/{entry['name']}") as chunks:
                words = count_words(chunks)
            # A document changes only with its entry. So the etag also proves that the count is of this document.
            self.client.write(path, json.dumps(entry | {"words": words}), etag=etag)
        except safefile.SafefileError as error:
            if error.reason not in ("PATH_NOT_FOUND", "PRECONDITION_FAILED"):
                raise
            # The document was replaced or deleted meanwhile, which the next state shows.
            return 0
        log.info("%s has %d words", entry["name"], words)
        return words


def main() -> None:
    logging.basicConfig(level=logging.INFO, format="%(message)s", stream=sys.stdout)
    # An orderly exit releases the lead, so the next worker need not wait for it to expire.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit())
    with safefile.Client.from_environment() as client:
        Worker(client).run()


if __name__ == "__main__":
    main()
