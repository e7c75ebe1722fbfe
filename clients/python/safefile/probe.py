"""Health checks that tell whether a replica accepts connections, and whether it is alive."""

from __future__ import annotations

import contextlib
import inspect
import re
import threading
import time
from collections.abc import Callable, Sequence

import grpc

from safefile.errors import SafefileError, was_never_sent
from safefile.greenlets import adapt_to_gevent
from safefile.health import CHECK_METHOD
from safefile.replicas import Endpoint

# How long a replica that does not complete its connection delays the next one, as in gRPC's pick_first.
_HEAD_START_SECONDS = 0.25
# How long the last replica gets.
_ANSWER_SECONDS_MAX = 3.0
_UNREACHABLE = re.compile(r"no route to host|unreachable|host is down|timed out|timeout", re.IGNORECASE)


class Probe:
    """One health check. It has its own connection, so that it does not queue behind an upload on a slow link."""

    def __init__(self, endpoint: Endpoint, on_done: Callable[[], object] = bool) -> None:
        adapt_to_gevent()
        # Without instrumentation, which would record a trace every two seconds for each idle watch.
        if endpoint.credentials is None:
            channel = inspect.unwrap(grpc.insecure_channel)(endpoint.target, endpoint.options)
        else:
            channel = inspect.unwrap(grpc.secure_channel)(endpoint.target, endpoint.credentials, endpoint.options)
        self._channel = channel
        self._call = channel.unary_unary(CHECK_METHOD).future(b"")
        self._call.add_done_callback(lambda _: on_done())

    @property
    def is_done(self) -> bool:
        return bool(self._call.done())

    @property
    def was_accepted(self) -> bool:
        return self.is_done and not was_never_sent(SafefileError.from_call(self._call))

    @property
    def was_answered(self) -> bool:
        """A balancer that accepts the connection and then drops it has not answered."""
        return self.is_done and SafefileError.from_call(self._call).code is not grpc.StatusCode.UNAVAILABLE

    @property
    def shows_life(self) -> bool:
        """Even a refused connection does: a draining replica refuses them while it finishes its calls."""
        return self.is_done and (self.was_accepted or not _UNREACHABLE.search(self._call.details()))

    def close(self) -> None:
        self._channel.close()


def first_accepting(addresses: Sequence[str], endpoint_of: Callable[[str], Endpoint]) -> str | None:
    """Tries the replicas in order, and returns the first that answers. None when none does."""
    probes: dict[str, Probe] = {}
    ended = threading.Semaphore(0)
    with contextlib.ExitStack() as stack:
        for address in addresses:
            probe = probes[address] = Probe(endpoint_of(address), ended.release)
            stack.callback(probe.close)
            is_last = address == addresses[-1]
            end = time.monotonic() + (_ANSWER_SECONDS_MAX if is_last else _HEAD_START_SECONDS)
            while ended.acquire(timeout=max(0.0, end - time.monotonic())):
                is_over = all(each.is_done for each in probes.values()) if is_last else probe.is_done
                for found, each in probes.items():
                    if each.was_accepted:
                        return found
                if is_over:
                    break
    return None
