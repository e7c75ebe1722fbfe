"""Replicas are upgraded first. An older one may ignore a field of a request, so the client takes no answer from it."""

from __future__ import annotations

import re
from typing import Any

import grpc
import grpc.aio

from safefile.failover import status_of

VERSION = "0.8.0"
VERSION_HEADER = "safefile-version"
"""The header in which a replica names its version, before the first message of an answer."""


def refusal_of(method: str, headers: Any) -> grpc.aio.AioRpcError | None:
    """The status that takes the place of a message from an older replica."""
    # Any replica may tell its health and its version.
    if not method.startswith("/safefile.") or method.endswith("/GetVersion"):
        return None
    if any(key == VERSION_HEADER and _release_of(value) >= _RELEASE for key, value in headers or ()):
        return None
    return status_of(
        grpc.StatusCode.FAILED_PRECONDITION,
        f"The replica is older than this client ({VERSION}), or a proxy drops its header {VERSION_HEADER}. "
        "Upgrade the replicas first. The replica may have carried out the call.",
    )


def _release_of(version: str) -> tuple[int, ...]:
    """The first two numbers of a version. Empty for anything else."""
    found = re.match(r"(\d+)\.(\d+)\.", version)
    return tuple(map(int, found.groups())) if found else ()


_RELEASE = _release_of(VERSION)
