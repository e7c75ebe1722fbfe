"""Drives the synchronous client: a thread for each command."""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import sys
import threading
import time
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
from driver.timing import timing
from driver.tracing import tracing
from driver.values import answer, message, messages
from driver.verbs import CALLS, ITERATIONS
from safefile import Cancellation, Client, HeldLock, SafefileError, States, Watch
from safefile.v1.file_ops_service_pb2 import WatchFilesResponse

# How long running commands may still answer after the input has ended.
_END_SECONDS = 5.0


class Listener:
    """A watch whose messages a thread collects."""

    def __init__(self, watch: Watch[WatchFilesResponse]) -> None:
        self._watch = watch
        self._condition = threading.Condition()
        self._events: list[WatchFilesResponse] = []
        self._seen_first = False
        self._error: BaseException | None = None
        self._ended = False
        threading.Thread(target=self._read, daemon=True).start()

    def first(self) -> None:
        with self._condition:
            self._condition.wait_for(lambda: self._seen_first or self._ended)
            if not self._seen_first:
                raise self._error or EOFError("the watch ended")

    def take(self, changes: int, seconds: float | None) -> list[WatchFilesResponse]:
        with self._condition:
            if not self._condition.wait_for(lambda: self._has(changes) or self._ended, seconds):
                raise TimeoutError(f"{changes} changes did not come")
            if not self._has(changes):
                raise self._error or EOFError("the watch ended")
            taken, self._events = self._events, []
            return taken

    def stop(self) -> None:
        self._watch.close()

    def _has(self, changes: int) -> bool:
        return sum(event.HasField("change") for event in self._events) >= changes

    def _read(self) -> None:
        error: BaseException | None = None
        try:
            for event in self._watch:
                with self._condition:
                    self._events.append(event)
                    self._seen_first = True
                    self._condition.notify_all()
        except BaseException as found:
            error = found
        with self._condition:
            self._error = error
            self._ended = True
            self._condition.notify_all()


class Driver:
    """The clients, watches and locks that the suite has opened."""

    def __init__(self) -> None:
        self._output = threading.Lock()
        self._clients: dict[str, Client] = {}
        self._watches: dict[tuple[str, str], Listener] = {}
        self._held: dict[tuple[str, str], HeldLock] = {}
        self._states: dict[tuple[str, str], States] = {}
        self._troubles = Troubles()
        self._leads: dict[tuple[str, str], Cancellation] = {}

    def run(self) -> None:
        threads: list[threading.Thread] = []
        for line in sys.stdin:
            if not line.strip():
                continue
            thread = threading.Thread(target=self._command, args=(json.loads(line),), daemon=True)
            thread.start()
            threads = [other for other in threads if other.is_alive()] + [thread]
        end = time.monotonic() + _END_SECONDS
        for thread in threads:
            thread.join(max(0.0, end - time.monotonic()))

    def _command(self, command: dict[str, Any]) -> None:
        try:
            args = Arguments(command.get("args") or {})
            if args.traceparent is not None:
                carrier = {"traceparent": args.traceparent}
                context.attach(TraceContextTextMapPropagator().extract(carrier))
            line = answer(command.get("id"), self._value(command["verb"], command.get("client", ""), args))
        except BaseException as error:
            line = answer(command.get("id"), error=error)
        with self._output:
            sys.stdout.write(line + "\n")
            sys.stdout.flush()

    def _value(self, verb: str, name: str, args: Arguments) -> dict[str, Any]:
        if verb in CALLS:
            call = CALLS[verb](args)
            self._begin(args)
            return call.value(call.make(self._client(name)))
        if verb in ITERATIONS:
            call = ITERATIONS[verb](args)
            self._begin(args)
            return call.value(call.make(self._client(name)))
        match verb:
            case "open":
                addresses, keywords = client_arguments(args)
                args.finish()
                self._clients[name] = Client(addresses, **keywords)
                return {}
            case "close":
                args.finish()
                self._clients.pop(name).close()
                return {}
            case "download":
                return self._download(self._client(name), args)
            case "time":
                return timing(self._client(name), args)
            case "watch":
                return self._watch(name, args)
            case "watchNext":
                handle, changes, seconds = (
                    (name, args.needed("handle")),
                    args.take("changes", 0),
                    args.seconds("deadlineMs"),
                )
                args.finish()
                return {"events": messages(self._watches[handle].take(changes, seconds))}
            case "watchStop":
                handle = (name, args.needed("handle"))
                args.finish()
                self._watches.pop(handle).stop()
                return {}
            case "hold":
                handle, (wishes, given) = (name, args.needed("handle")), lock_wishes(args)
                self._begin(args)
                held = self._held[handle] = self._client(name).locks.hold(wishes, **given)
                return {"lockId": held.lock_id, "fencingToken": held.fencing_token}
            case "within":
                steps, (wishes, given) = args.needed("steps"), lock_wishes(args)
                self._begin(args)
                with self._client(name).locks.hold(wishes, **given):
                    values = [self._value(step["verb"], name, Arguments(step.get("args", {}))) for step in steps]
                return {"values": values}
            case "threads":
                args.finish()
                return {"count": threading.active_count()}
            case "nextState":
                handle, path = (name, args.needed("handle")), args.take("path", "")
                self._begin(args)
                if handle not in self._states:
                    self._states[handle] = self._client(name).follow(
                        path, cancel=args.cancel, on_trouble=self._troubles.recorder(handle)
                    )
                return state_value(next(self._states[handle]))
            case "changes":
                path, count = args.take("path", ""), args.needed("count")
                given = args.given(recursive="recursive", resume_token="resumeToken")
                self._begin(args)
                with self._client(name).changes(path, cancel=args.cancel, **given) as changes:
                    return {"changes": [change_value(next(changes)) for _ in range(count)]}
            case "lead":
                return self._lead(name, args)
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
                time.sleep(milliseconds / 1000)
                return {}
            case "held":
                handle = (name, args.needed("handle"))
                args.finish()
                return {"lost": self._held[handle].lost is not None}
            case "unhold":
                handle = (name, args.needed("handle"))
                args.finish()
                return {"released": self._held.pop(handle).release()}
            case "golden":
                kind, file = args.needed("kind"), args.needed("file")
                args.finish()
                return golden(kind, file)
            case _:
                raise ValueError(f"unknown verb: {verb}")

    def _client(self, name: str) -> Client:
        return self._clients[name]

    def _begin(self, args: Arguments) -> None:
        """Checks that every argument was used, and starts the timer that cancels the call."""
        args.finish()
        if args.cancel is not None and args.cancel_after is not None:
            timer = threading.Timer(args.cancel_after, args.cancel.cancel)
            timer.daemon = True
            timer.start()

    def _download(self, client: Client, args: Arguments) -> dict[str, Any]:
        path, part, options = args.needed("path"), args.given(offset="offset", limit="limit"), args.call()
        pause, stop_after_bytes = args.seconds("pauseMs"), args.take("stopAfterBytes")
        bytes_max = args.take("bytesMax")
        self._begin(args)
        found = Received()
        with client.download(path, **part, **options) as download:
            if bytes_max is not None and download.size_bytes > bytes_max:
                raise ValueError(f"{path} has more than {bytes_max} bytes")
            for data in download:
                found.add(data)
                if stop_after_bytes is not None and found.size_bytes >= stop_after_bytes:
                    return {}
                if pause is not None:
                    time.sleep(pause)
            if stop_after_bytes is not None:
                return {}
            return {"file": message(download.file), "content": found.value()}

    def _lead(self, name: str, args: Arguments) -> dict[str, Any]:
        client, path, target, terms = self._client(name), args.needed("path"), args.needed("target"), 0
        ttl, owner = args.seconds("ttlMs"), args.take("owner", "")
        pause, appends = args.seconds("pauseMs") or 0, args.take("appends")
        handle = (name, args.take("handle", ""))
        last_error, lingers = args.take("lastError"), args.take("lingers")
        ignored = [SafefileError] if args.take("ignoresErrors") else []
        cancel = self._leads[handle] = args.cancel or Cancellation()
        self._begin(args)

        def work(held: HeldLock) -> None:
            nonlocal terms
            terms += 1
            with ending_with(last_error):
                for count in itertools.count(1):
                    with contextlib.suppress(*ignored):
                        client.append(target, f"{held.fencing_token}\n")
                    if count == appends or held.cancellation.wait(pause):
                        break
                if lingers:
                    cancel.wait(600)

        try:
            client.lead(path, work, ttl=ttl, owner=owner, cancel=cancel, on_trouble=self._troubles.recorder(handle))
        except SafefileError as error:
            if error.code is not grpc.StatusCode.CANCELLED or handle in self._leads:
                raise
        return {"terms": terms}

    def _watch(self, name: str, args: Arguments) -> dict[str, Any]:
        path, handle = args.take("path", ""), (name, args.needed("handle"))
        given = args.given(recursive="recursive", resume_token="resumeToken", follow_releases="followReleases")
        cancel = args.call().get("cancel")
        self._begin(args)
        listener = self._watches[handle] = Listener(self._client(name).watch(path, cancel=cancel, **given))
        listener.first()
        return {}


if __name__ == "__main__":
    with tracing():
        Driver().run()
    sys.stdout.flush()
    # Ends without waiting for threads that still wait for a server.
    os._exit(0)
