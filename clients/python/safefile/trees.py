# Generated from aio/trees.py by `dev.sh blocking`. Do not edit.
"""The calls about links and whole trees."""

from __future__ import annotations

import datetime
from typing import Unpack

from google.protobuf.timestamp_pb2 import Timestamp

from safefile import requests
from safefile.awaited_restores import AwaitedRestores
from safefile.change_tree import change_tree
from safefile.connection import Connection
from safefile.keywords import checks_keywords
from safefile.options import ChangeOptions, TreeOptions
from safefile.path import StrPath
from safefile.settings import Settings
from safefile.tree_transaction import TreeTransaction
from safefile.v1.common_pb2 import MutationResult
from safefile.v1.file_ops_service_pb2_grpc import FileOpsServiceStub
from safefile.v1.tree_service_pb2 import TreeResult


@checks_keywords
class Trees(AwaitedRestores):
    """A part of `Client`."""

    def __init__(self, settings: Settings, connection: Connection) -> None:
        super().__init__(settings, connection)
        self._files = FileOpsServiceStub(connection.channel)

    def link(
        self,
        path: StrPath,
        target: StrPath | bytes,
        *,
        overwrite: bool = False,
        update_time: datetime.datetime | Timestamp | None = None,
        **options: Unpack[ChangeOptions],
    ) -> MutationResult:
        """Makes a symbolic link at `path`, or replaces one atomically. A relative `target` counts from its directory.

        With `overwrite` it also replaces a regular file, whose content stays as a revision.
        """
        request = requests.link(self._volume(options), path, target, overwrite, update_time, options)
        return self._connection.change(self._files.MakeLink, request, options).result

    def change_tree(self, steps: TreeTransaction, **options: Unpack[TreeOptions]) -> TreeResult:
        """A large transaction: up to 250,000 paths, with contents of any size. All are committed or none is.

        The contents are sent before any path is locked, and a broken transfer is resumed. A later call with the same
        `request_id` and steps resumes it, too, or returns the result of the first. There is no timeout: the call is
        repeated when the server has been silent for the client's `idle_timeout`.
        """
        return change_tree(self._connection, self._volume(options), steps, options)
