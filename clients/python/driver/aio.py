"""Drives the asynchronous client: a task for each command."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import itertools
import json
import os
import sys
import threading
from collections.abc import AsyncIterator
from typing import Any

import grpc
from opentelemetry import context
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

from driver.arguments import Arguments
from driver.calls import lock_wishes
from driver.contents import Received
from driver.golden import golden
from driver.opening import client_arguments
from driver.states import Troubles, change_value, ending_with, state_value
from driver.tracing import tracing
from driver.values import answer, message, messages
from driver.verbs import CALLS, ITERATIONS
from safefile import Cancellation, SafefileError, aio
from safefile.v1.file_ops_service_pb2 import WatchFilesResponse

# How long running commands may still answer after the input has ended.
_END_SECONDS = 5.0
_LINE_BYTES_MAX = 64 * 1024 * 1024


class Listener:
    """A watch whose messages a task collects."""

    def __init__(self, watch: aio.Watch[WatchFilesResponse]) -> None:
        self._watch = watch
        self._condition = asyncio.Condition()
        self._events: list[WatchFilesResponse] = []
        self._seen_first = False
        self._error: Exception | None = None
        self._ended = False
        self._task = asyncio.create_task(self._read())

    async def first(self) -> None:
        async with self._condition:
            await self._condition.wait_for(lambda: self._seen_first or self._ended)
            if not self._seen_first:
                raise self._error or EOFError("the watch ended")

    async def take(self, changes: int, seconds: float | None) -> list[WatchFilesResponse]:
        async with asyncio.timeout(seconds), self._condition:
            await self._condition.wait_for(lambda: self._has(changes) or self._ended)
            if not self._has(changes):
                raise self._error or EOFError("the watch ended")
            taken, self._events = self._events, []
            return taken

    async def stop(self) -> None:
        await self._watch.aclose()

    def _has(self, changes: int) -> bool:
        return sum(event.HasField("change") for event in self._events) >= changes

    async def _read(self) -> None:
        error: Exception | None = None
        try:
            async for event in self._watch:
                async with self._condition:
                    self._events.append(event)
                    self._seen_first = True
                    self._condition.notify_all()
        except Exception as found:
            error = found
        async with self._condition:
            self._error = error
            self._ended = True
            self._condition.notify_all()


class Driver:
    """The clients, watches and locks that the suite has opened."""

    def __init__(self) -> None:
        self._clients: dict[str, aio.Client] = {}
        self._watches: dict[tuple[str, str], Listener] = {}
        self._held: dict[tuple[str, str], aio.HeldLock] = {}
        self._states: dict[tuple[str, str], aio.States] = {}
        self._troubles = Troubles()
        self._leads: dict[tuple[str, str], Cancellation] = {}

    async def run(self) -> None:
        reader = asyncio.StreamReader(limit=_LINE_BYTES_MAX)
        await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
        tasks: set[asyncio.Task[None]] = set()
        async for line in reader:
            if line.strip():
                task = asyncio.create_task(self._command(json.loads(line)))
                tasks.add(task)
                task.add_done_callback(tasks.discard)
        if tasks:
            await asyncio.wait(tasks, timeout=_END_SECONDS)

    async def _command(self, command: dict[str, Any]) -> None:
        try:
            args = Arguments(command.get("args") or {})
            if args.traceparent is not None:
                carrier = {"traceparent": args.traceparent}
                context.attach(TraceContextTextMapPropagator().extract(carrier))
            line = answer(command.get("id"), await self._value(command["verb"], command.get("client", ""), args))
        except Exception as error:
            line = answer(command.get("id"), error=error)
        sys.stdout.write(line + "\n")
        sys.stdout.flush()

    async def _value(self, verb: str, name: str, args: Arguments) -> dict[str, Any]:
        if verb in CALLS:
            # Large content is made in a thread, because that takes a while.
            call = await asyncio.to_thread(CALLS[verb], args)
            self._begin(args)
            return call.value(await call.make(self._client(name)))
        if verb in ITERATIONS:
            call = ITERATIONS[verb](args)
            self._begin(args)
            made = call.make(self._client(name))
            # A download must be opened first.
            found: AsyncIterator[Any] = await made if inspect.isawaitable(made) else made
            return call.value([each async for each in found])
        match verb:
            case "open":
                addresses, keywords = client_arguments(args)
                args.finish()
                self._clients[name] = aio.Client(addresses, **keywords)
                return {}
            case "close":
                args.finish()
                await self._clients.pop(name).close()
                return {}
            case "download":
                return await self._download(self._client(name), args)
            case "watch":
                return await self._watch(name, args)
            case "watchNext":
                handle, changes, seconds = (
                    (name, args.needed("handle")),
                    args.take("changes", 0),
                    args.seconds("deadlineMs"),
                )
                args.finish()
                return {"events": messages(await self._watches[handle].take(changes, seconds))}
            case "watchStop":
                handle = (name, args.needed("handle"))
                args.finish()
                await self._watches.pop(handle).stop()
                return {}
            case "hold":
                handle, (wishes, given) = (name, args.needed("handle")), lock_wishes(args)
                self._begin(args)
                held = self._held[handle] = await self._client(name).locks.hold(wishes, **given)
                return {"lockId": held.lock_id, "fencingToken": held.fencing_token}
            case "within":
                steps, (wishes, given) = args.needed("steps"), lock_wishes(args)
                self._begin(args)
                async with self._client(name).locks.hold(wishes, **given):
                    values = [await self._value(step["verb"], name, Arguments(step.get("args", {}))) for step in steps]
                return {"values": values}
            case "threads":
                args.finish()
                return {
                    "count": len(asyncio.all_tasks())
                    + sum(not each.name.startswith("asyncio_") for each in threading.enumerate())
                }
            case "nextState":
                handle, path = (name, args.needed("handle")), args.take("path", "")
                self._begin(args)
                if handle not in self._states:
                    self._states[handle] = self._client(name).follow(
                        path, cancel=args.cancel, on_trouble=self._troubles.recorder(handle)
                    )
                return state_value(await anext(self._states[handle]))
            case "changes":
                path, count = args.take("path", ""), args.needed("count")
                given = args.given(recursive="recursive", resume_token="resumeToken")
                self._begin(args)
                async with self._client(name).changes(path, cancel=args.cancel, **given) as changes:
                    return {"changes": [change_value(await anext(changes)) for _ in range(count)]}
            case "lead":
                return await self._lead(name, args)
            case "troubles":
                return self._troubles.value(name, args)
            case "resign":
                handle = (name, args.needed("handle"))
                args.finish()
                self._leads.pop(handle).cancel()
                return {}
            case "sleep":
                milliseconds = args.needed("ms")
                args.finish()
                await asyncio.sleep(milliseconds / 1000)
                return {}
            case "held":
                handle = (name, args.needed("handle"))
                args.finish()
                return {"lost": self._held[handle].lost is not None}
            case "unhold":
                handle = (name, args.needed("handle"))
                args.finish()
                return {"released": await self._held.pop(handle).release()}
            case "golden":
                kind, file = args.needed("kind"), args.needed("file")
                args.finish()
                return golden(kind, file)
            case _:
                raise ValueError(f"unknown verb: {verb}")

    def _client(self, name: str) -> aio.Client:
        return self._clients[name]

    def _begin(self, args: Arguments) -> None:
        """Checks that every argument was used, and starts the timer that cancels the call."""
        args.finish()
        if args.cancel is not None and args.cancel_after is not None:
            asyncio.get_running_loop().call_later(args.cancel_after, args.cancel.cancel)

    async def _download(self, client: aio.Client, args: Arguments) -> dict[str, Any]:
        path, part, options = args.needed("path"), args.given(offset="offset", limit="limit"), args.call()
        pause, stop_after_bytes = args.seconds("pauseMs"), args.take("stopAfterBytes")
        bytes_max = args.take("bytesMax")
        self._begin(args)
        found = Received()
        async with await client.download(path, **part, **options) as download:
            if bytes_max is not None and download.size_bytes > bytes_max:
                raise ValueError(f"{path} has more than {bytes_max} bytes")
            async for data in download:
                found.add(data)
                if stop_after_bytes is not None and found.size_bytes >= stop_after_bytes:
                    return {}
                if pause is not None:
                    await asyncio.sleep(pause)
            if stop_after_bytes is not None:
                return {}
            return {"file": message(download.file), "content": found.value()}

    async def _lead(self, name: str, args: Arguments) -> dict[str, Any]:
        client, path, target, terms = self._client(name), args.needed("path"), args.needed("target"), 0
        ttl, owner = args.seconds("ttlMs"), args.take("owner", "")
        pause, appends = args.seconds("pauseMs") or 0, args.take("appends")
        handle = (name, args.take("handle", ""))
        last_error, lingers = args.take("lastError"), args.take("lingers")
        ignored = [SafefileError] if args.take("ignoresErrors") else []
        cancel = self._leads[handle] = args.cancel or Cancellation()
        self._begin(args)

        async def work(held: aio.HeldLock) -> None:
            nonlocal terms
            terms += 1
            with ending_with(last_error):
                try:
                    for count in itertools.count(1):
                        with contextlib.suppress(*ignored):
                            await client.append(target, f"{held.fencing_token}\n")
                        if count == appends:
                            return
                        await asyncio.sleep(pause)
                finally:
                    if lingers:
                        await asyncio.to_thread(cancel.wait, 600)

        try:
            await client.lead(
                path, work, ttl=ttl, owner=owner, cancel=cancel, on_trouble=self._troubles.recorder(handle)
            )
        except SafefileError as error:
            if error.code is not grpc.StatusCode.CANCELLED or handle in self._leads:
                raise
        return {"terms": terms}

    async def _watch(self, name: str, args: Arguments) -> dict[str, Any]:
        path, handle = args.take("path", ""), (name, args.needed("handle"))
        given = args.given(recursive="recursive", resume_token="resumeToken", follow_releases="followReleases")
        cancel = args.call().get("cancel")
        self._begin(args)
        listener = self._watches[handle] = Listener(self._client(name).watch(path, cancel=cancel, **given))
        await listener.first()
        return {}


async def main() -> None:
    with tracing():
        await Driver().run()
    sys.stdout.flush()
    # Ends without waiting for tasks that still wait for a server.
    os._exit(0)


if __name__ == "__main__":
    asyncio.run(main())
