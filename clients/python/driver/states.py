"""The verbs about states and leaders."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import Any

from driver.arguments import Arguments
from driver.calls import Call
from driver.contents import received
from driver.values import message
from safefile import State, Trouble
from safefile.v1.file_ops_service_pb2 import FileChange


class Troubles:
    """What the handler of each loop was told."""

    def __init__(self) -> None:
        self._words: dict[tuple[str, str], list[str]] = {}

    def recorder(self, handle: tuple[str, str]) -> Callable[[Trouble | None], None]:
        words = self._words.setdefault(handle, [])
        return lambda trouble: words.append(_word_of(trouble))

    def value(self, name: str, args: Arguments) -> dict[str, Any]:
        handle = (name, args.needed("handle"))
        args.finish()
        return {"troubles": " ".join(self._words.get(handle, []))}


def _word_of(trouble: Trouble | None) -> str:
    if trouble is None:
        return "over"
    return (trouble.error.reason or "unanswered") + ("+work" if trouble.work_error else "")


@contextlib.contextmanager
def ending_with(message: str | None) -> Iterator[None]:
    try:
        yield
    finally:
        if message:
            raise RuntimeError(message)


def state_value(state: State) -> dict[str, Any]:
    found = [
        {"path": path, "file": message(file), "content": received(data)}
        for path, (data, file) in sorted(state.files.items())
    ]
    return {"found": found, "missing": state.missing, "resumeToken": state.resume_token}


def change_value(change: FileChange) -> dict[str, Any]:
    return {"path": change.revision.path, "deleted": change.deleted, "endsOperation": change.ends_operation}


def _state_or_text(args: Arguments) -> Callable[[State], dict[str, Any]]:
    path = args.take("textOf")
    return (lambda state: {} if (text := state.text(path)) is None else {"text": text}) if path else state_value


def read_files(args: Arguments) -> Call:
    paths, given, options = args.needed("paths"), args.given(without_contents="withoutContents"), args.call()
    return Call(lambda client: client.read_files(paths, **given, **options), _state_or_text(args))


def read_tree(args: Arguments) -> Call:
    path, given, options = args.take("path", ""), args.given(without_contents="withoutContents"), args.call()
    return Call(lambda client: client.read_tree(path, **given, **options), _state_or_text(args))


def leader(args: Arguments) -> Call:
    path, options = args.needed("path"), args.call()
    return Call(lambda client: client.leader(path, **options), lambda lock: {"lock": message(lock)} if lock else {})


CALLS = {"readFiles": read_files, "readTree": read_tree, "leader": leader}
