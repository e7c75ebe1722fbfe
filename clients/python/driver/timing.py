"""The verb `time`."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from driver.arguments import Arguments
from safefile import Client

Calls = dict[str, Callable[[Any], Any]]

_PIECE_BYTES = 1024 * 1024


def timing(client: Client, args: Arguments) -> dict[str, Any]:
    call, path, files, times = args.needed("call"), args.needed("path"), args.take("files"), args.needed("times")
    address = args.take("fsspec")
    args.finish()
    run = (_through_fsspec(address, path) if address else _through_client(client, path))[call]
    ms, received = [], 0
    for at in range(times):
        source = Path(files[at]) if files else None
        given = source.read_bytes() if source and call == "write" else source
        start = time.perf_counter()
        result = run(given)
        ms.append((time.perf_counter() - start) * 1000)
        received += 0 if source else result
    return {"ms": ms, "received": received}


def _through_client(client: Client, path: str) -> Calls:
    return {
        "write": lambda data: client.write(path, data),
        "upload": lambda source: client.upload(path, source),
        "read": lambda _: len(client.read(path)[0]),
        "download": lambda _: sum(len(piece) for piece in client.download(path)),
        "list": lambda _: sum(1 for _ in client.list(path)),
    }


def _through_fsspec(address: str, path: str) -> Calls:
    from safefile.fsspec import SafefileFileSystem

    fs = SafefileFileSystem(address=address)

    def download(_: None) -> int:
        with fs.open(path) as file:
            return sum(len(piece) for piece in iter(lambda: file.read(_PIECE_BYTES), b""))

    return {
        "write": lambda data: fs.pipe_file(path, data),
        "upload": lambda source: fs.put_file(str(source), path),
        "read": lambda _: len(fs.cat_file(path)),
        "download": download,
        "list": lambda _: len(fs.ls(path, detail=True)),
    }
