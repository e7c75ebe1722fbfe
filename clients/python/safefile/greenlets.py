"""Under gevent, gRPC must be told to wait in real threads. Otherwise one call freezes all greenlets."""

from __future__ import annotations

import importlib
import sys
from typing import Any

# Each connection with an open call occupies a thread of gevent's pool, which has 10. The pool starts them on demand.
_POOL_THREADS = 1024


def adapt_to_gevent() -> None:
    """Call it before each new channel: gunicorn patches a worker after the program has made its client."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey is None or not monkey.is_module_patched("threading"):
        return
    pool = sys.modules["gevent"].get_hub().threadpool
    if pool.maxsize < _POOL_THREADS:
        pool.maxsize = _POOL_THREADS
    if not getattr(sys.modules.get("grpc._cython.cygrpc"), "g_gevent_activated", False):
        importlib.import_module("grpc.experimental.gevent").init_gevent()


def without_plugin_thread(channel: Any) -> None:
    """For a new channel whose credentials call no Python code.

    Under gevent, gRPC keeps a thread waiting for such calls while it counts any open channel. A forked child, which
    lacks that thread, hangs at its exit. So this channel is counted only while it closes.
    """
    core: Any = sys.modules.get("grpc._cython.cygrpc")
    if not getattr(core, "g_gevent_activated", False) or not hasattr(core, "gevent_decrement_channel_count"):
        return
    core.gevent_decrement_channel_count()
    close = channel.close

    def counted_close() -> None:
        core.gevent_increment_channel_count()
        close()

    channel.close = counted_close
