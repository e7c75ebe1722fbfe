"""The client works without these private parts of gRPC, only worse. So no other test notices when they are gone."""

from __future__ import annotations

import asyncio
import threading
from pathlib import Path
from typing import Any

import grpc
import grpc.aio


def test_a_reader_waits_on_a_condition(tmp_path: Path) -> None:
    channel: Any = grpc.insecure_channel(f"unix:{tmp_path}/s")
    with channel:
        call = channel.unary_stream("/a/B")(b"")
        assert isinstance(call._state.condition, threading.Condition)


def test_a_method_has_a_list_of_interceptors(tmp_path: Path) -> None:
    async def check() -> None:
        channel: Any = grpc.aio.insecure_channel(f"unix:{tmp_path}/s")
        async with channel:
            assert channel.unary_unary("/a/B")._interceptors == []

    asyncio.run(check())
