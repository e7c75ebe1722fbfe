"""The verb `time`."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Any

from driver.arguments import Arguments
from safefile import Client


def timing(client: Client, args: Arguments) -> dict[str, Any]:
    call, path, files, times = args.needed("call"), args.needed("path"), args.take("files"), args.needed("times")
    args.finish()
    ms, received = [], 0
    for at in range(times):
        data = Path(files[at]).read_bytes() if call == "write" else b""
        start = time.perf_counter()
        match call:
            case "write":
                client.write(path, data)
            case "upload":
                client.upload(path, Path(files[at]))
            case "read":
                received += len(client.read(path)[0])
            case "download":
                received += sum(len(piece) for piece in client.download(path))
            case "list":
                received += sum(1 for _ in client.list(path))
            case _:
                raise ValueError(f"{call} cannot be timed")
        ms.append((time.perf_counter() - start) * 1000)
    return {"ms": ms, "received": received}
