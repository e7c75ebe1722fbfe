"""The client."""

from __future__ import annotations

import datetime
import time
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from types import TracebackType
from typing import Any, Self, TypeVar, Unpack

import grpc
import grpc.aio
from google.protobuf.timestamp_pb2 import Timestamp
from google.protobuf.wrappers_pb2 import StringValue

from safefile import requests
from safefile.access import Access, File, Token
from safefile.aio.captures import Captures
from safefile.aio.changes import Changes
from safefile.aio.connection import Connection, Incoming, metadata
from safefile.aio.elections import Elections
from safefile.aio.follow import Watch
from safefile.aio.locks import Locks
from safefile.aio.past import Past
from safefile.aio.tree_jobs import TreeJobs
from safefile.cancellation import Cancellation
from safefile.content import Data, data_of
from safefile.environment import options_of
from safefile.errors import SafefileError
from safefile.health import HEALTH_NAMES, Health, check_method, is_serving
from safefile.keywords import checks_keywords
from safefile.options import CallOptions, ChangeOptions, ClientOptions, TransactionOptions, for_tree, plan_of
from safefile.path import StrPath, path_of
from safefile.retry import RetryPolicy
from safefile.settings import PAGE_SIZE, Settings
from safefile.transaction import Transaction
from safefile.v1.common_pb2 import FileInfo, Incident, MutationResult
from safefile.v1.file_ops_service_pb2 import (
    AppendFileResponse,
    ExecuteTransactionResponse,
    FileEdit,
    LeftOutEntry,
    ListFilesRequest,
    MoveFileResponse,
    StatFileRequest,
    WatchFilesRequest,
    WatchFilesResponse,
)
from safefile.v1.recovery_service_pb2 import CloseIncidentRequest, ListIncidentsRequest

# blocking: from safefile.files import open_file

A = TypeVar("A")
Q = TypeVar("Q")


@checks_keywords
class Client(Elections):
    """Safe file changes over gRPC, on one connection.

    async with safefile.aio.Client("127.0.0.1:7420") as client:
        await client.write("notes.txt", b"hello")

    The blocking client may be used by many threads at once. That for asyncio is made, used and closed in one event
    loop. A task that is cancelled cancels its call, and nobody says what became of the file; a `cancel` given to it
    does.

    All times are in seconds. What a method returns is the generated message.
    """

    def __init__(
        self,
        address: str | Sequence[str],
        *,
        ca: File | None = None,
        certificate: File | None = None,
        key: File | None = None,
        server_name: str | None = None,
        token: Token | None = None,
        credentials: grpc.ChannelCredentials | None = None,
        volume: str = "",
        timeout: float = 30.0,
        idle_timeout: float = 60.0,
        retry: RetryPolicy | None = None,
        interceptors: Iterable[Any] = (),
        channel_options: Iterable[tuple[str, Any]] = (),
    ) -> None:
        """`address` is host:port, or several, or a name with an IP address for each replica. The client stays with the
        first replica that answers, and moves on when that is UNAVAILABLE or silent.

        `ca`, `certificate`, `key` (names of PEM files) and `server_name` turn on TLS, and so do `credentials` of gRPC.
        Renewed files are used without a restart. `server_name` is the name that the certificates of all replicas share.

        `token` names the caller: a text, or a function that is asked for each call. When the service refuses a token,
        the function is asked once more, and the call is repeated once with its request id. With asyncio it runs in the
        event loop, so it must not block: log in elsewhere, and return what is there. A token is sent over TLS, or to a
        loopback address or Unix socket; otherwise there is a ValueError.

        `timeout` is how long a call may take, repeats included; time given to wait for a lock is added. With
        the default, a move and a recursive remove get an hour.
        `idle_timeout` is how long a stream of content may stand still. `volume` is that of all calls.

        `interceptors` are client interceptors of `grpc.aio`; they see each attempt of a call. `channel_options` are
        gRPC's pairs of name and value, and win over the client's own. Both apply at every replica.
        """
        access = Access(credentials, ca, certificate, key, server_name, token)
        settings = Settings(
            volume, timeout, idle_timeout, retry or RetryPolicy(), tuple(interceptors), tuple(channel_options)
        )
        super().__init__(settings, Connection(address, access, settings))
        self.locks = Locks(self._connection)
        """Client locks, which last over several calls."""
        self.captures = Captures(self._connection)
        """Protection for files that other programs write."""
        self.tree_jobs = TreeJobs(self._connection)
        """Moves, deletions and copies of any size, in batches."""
        self.history = Past(self._connection, self._resumable)
        """Files and trees as they were, what is gone, and what changed."""

    @classmethod
    def from_environment(cls, profile: str | None = None, **options: Unpack[ClientOptions]) -> Self:
        """A client with the address and credentials that the command `safefile` would use.

        `profile` stands for its option `--profile`. Then come SAFEFILE_ADDRESS, SAFEFILE_TOKEN_FILE and
        SAFEFILE_PROFILE, then the profile that ~/.config/safefile/config.yaml names itself. Credentials never go to an
        address that was given in a stronger place. A mistake in any of these raises ValueError.
        """
        return cls(**options_of(profile), **options)

    # blocking: open = open_file

    async def close(self) -> None:
        """Closes the connection and ends its calls, watches, waits and renewals.

        `lead` releases its lock once its work has ended, so let it return before the program exits.
        """
        await self._connection.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None
    ) -> None:
        await self.close()

    @property
    def channel(self) -> grpc.aio.Channel:
        """The connection for generated stubs of all other RPCs; see `call`."""
        return self._connection.channel

    async def call(
        self, method: grpc.aio.UnaryUnaryMultiCallable[Q, A], request: Q, **options: Unpack[CallOptions]
    ) -> A:
        """Any other unary RPC: `await client.call(AdminServiceStub(client.channel).GetReport, GetReportRequest())`.

        It is repeated while the service is UNAVAILABLE, so give a change its `options.request_id`.
        """
        return await self._connection.unary(method, request, plan_of(self._settings, options))

    async def health(self, **options: Unpack[CallOptions]) -> Health:
        """Asks the present replica what it can do."""
        end = time.monotonic() + plan_of(self._settings, options).timeout
        while True:
            failovers = self._connection.failover.count
            found = [await self._check(name, end, options.get("cancel")) for name in HEALTH_NAMES]
            # All answers must come from one replica.
            if failovers == self._connection.failover.count:
                return Health(*found)

    async def _check(self, name: str, end: float, cancel: Cancellation | None) -> bool | None:
        method, left = check_method(self.channel), end - time.monotonic()
        try:
            return is_serving(await self.call(method, StringValue(value=name), timeout=left, cancel=cancel))
        except SafefileError as error:
            if error.code is not grpc.StatusCode.NOT_FOUND:
                raise
            return None

    async def incidents(
        self, *, unresolved_only: bool = False, page_size: int = PAGE_SIZE, **options: Unpack[CallOptions]
    ) -> AsyncIterator[Incident]:
        """Yields the incidents (what went wrong, and what became of it), newest first, over all pages."""
        request = ListIncidentsRequest(
            volume=self._volume(options), unresolved_only=unresolved_only, page_size=page_size
        )
        async for page in self._connection.pages(self._recovery.ListIncidents, request, options):
            for incident in page.incidents:
                yield incident

    async def close_incident(self, incident_id: str, **options: Unpack[CallOptions]) -> Incident:
        """Closes an alarm. Its good state stays for 30 days."""
        request = CloseIncidentRequest(volume=self._volume(options), incident_id=incident_id)
        return (await self._ask(self._recovery.CloseIncident, request, options)).incident

    async def stat(self, path: StrPath, **options: Unpack[CallOptions]) -> FileInfo:
        """Describes the file or directory at a path; "" is the root."""
        request = StatFileRequest(volume=self._volume(options), path=path_of(path))
        return (await self.call(self._files.StatFile, request, **options)).file

    async def list(
        self,
        path: StrPath = "",
        *,
        recursive: bool = False,
        page_size: int = PAGE_SIZE,
        on_left_out: Callable[[LeftOutEntry], object] | None = None,
        **options: Unpack[CallOptions],
    ) -> AsyncIterator[FileInfo]:
        """Yields the entries of a directory, sorted, over all pages; with `recursive` everything below it.

        `on_left_out` is called for each entry whose name the service does not take as a path.
        """
        request = ListFilesRequest(
            volume=self._volume(options), path=path_of(path), recursive=recursive, page_size=page_size
        )
        async for page in self._connection.pages(self._files.ListFiles, request, options):
            if on_left_out is not None:
                for entry in page.left_out:
                    on_left_out(entry)
            for file in page.files:
                yield file

    async def append(
        self,
        path: StrPath,
        data: Data | str,
        *,
        mode: int | None = None,
        in_place: bool = False,
        **options: Unpack[ChangeOptions],
    ) -> AppendFileResponse:
        """Adds 1 byte to 1 MiB at the end of a file, which is created if missing. The answer has their offset.

        Text is written as UTF-8. `in_place` writes only the new bytes, into the existing file, as a log needs. A
        program that reads the volume directly may then see their beginning before their end. `result.in_place` is
        false if the file had to be replaced all the same.
        """
        request = requests.append(self._volume(options), path, data_of(data), mode, options, in_place=in_place)
        return await self._connection.change(self._files.AppendFile, request, options)

    async def patch(
        self, path: StrPath, edits: Iterable[FileEdit], *, sha256: bytes = b"", **options: Unpack[ChangeOptions]
    ) -> MutationResult:
        """Replaces parts of a file that exists. Readers see all edits or none.

        Give 1 to 1,000 edits, by rising offset, without overlap, and with at most 1 MiB of data together. Name what the
        offsets refer to by `etag` or `if_revision`: another change may have moved the bytes. `sha256` is the digest of
        the whole file after the edits.
        """
        request = requests.patch(self._volume(options), path, edits, sha256, options)
        return (await self._connection.change(self._files.PatchFile, request, options)).result

    async def set_attributes(
        self,
        path: StrPath,
        *,
        mode: int | None = None,
        update_time: datetime.datetime | Timestamp | None = None,
        set_xattrs: Mapping[str, bytes] | None = None,
        remove_xattrs: Iterable[str] = (),
        **options: Unpack[ChangeOptions],
    ) -> MutationResult:
        """Changes mode, modification time or extended attributes of a file, as one revision.

        Extended attributes are named without the prefix "user.".
        """
        request = requests.set_attributes(
            self._volume(options), path, mode, update_time, set_xattrs, remove_xattrs, options
        )
        return (await self._connection.change(self._files.SetAttributes, request, options)).result

    async def move(
        self,
        source: StrPath,
        target: StrPath,
        *,
        overwrite: bool = False,
        target_etag: str | None = None,
        target_if_revision: int | None = None,
        **options: Unpack[ChangeOptions],
    ) -> MoveFileResponse:
        """Moves a file or directory atomically, and makes missing parents of the target.

        A directory may hold at most 125,000 entries, and nothing may be at its target. `etag` and
        `if_revision` are about the source.
        """
        request = requests.move(
            self._volume(options), source, target, overwrite, target_etag, target_if_revision, options
        )
        return await self._connection.change(self._files.MoveFile, request, for_tree(self._settings, options))

    async def copy(
        self,
        source: StrPath,
        target: StrPath,
        *,
        revision: int = 0,
        overwrite: bool = False,
        target_etag: str | None = None,
        target_if_revision: int | None = None,
        **options: Unpack[ChangeOptions],
    ) -> MutationResult:
        """Copies a file, or one of its revisions, and makes missing parents of the target."""
        request = requests.copy(
            self._volume(options), source, target, revision, overwrite, target_etag, target_if_revision, options
        )
        return (await self._connection.change(self._files.CopyFile, request, options)).result

    async def make_directory(
        self,
        path: StrPath,
        *,
        mode: int | None = None,
        sticky: bool = False,
        keep_rights: bool = False,
        allow_existing: bool = False,
        **options: Unpack[ChangeOptions],
    ) -> MutationResult:
        """Makes a directory and its missing parents.

        `keep_rights` takes `mode` as that of a source that is copied, so the umask or a default ACL still applies.
        """
        request = requests.make_directory(
            self._volume(options), path, mode, sticky, keep_rights, allow_existing, options
        )
        return (await self._connection.change(self._files.MakeDirectory, request, options)).result

    async def remove(
        self, path: StrPath, *, recursive: bool = False, **options: Unpack[ChangeOptions]
    ) -> MutationResult:
        """Deletes a file, or a directory with everything below it. Content stays as revision `backup_revision`."""
        if recursive:
            options = for_tree(self._settings, options)
        request = requests.remove(self._volume(options), path, recursive, options)
        return (await self._connection.change(self._files.DeleteFile, request, options)).result

    async def transaction(
        self, steps: Transaction, **options: Unpack[TransactionOptions]
    ) -> ExecuteTransactionResponse:
        """Up to 1,000 changes on many paths: all are committed or none is, also across crashes.

            await client.transaction(Transaction().write("a", data, if_revision=3).move("b", "c").check("d", etag=etag))

        The items of the answer say what each step did, in their order.
        """
        request = requests.transaction(self._volume(options), steps, options)
        return await self._connection.change(self._files.ExecuteTransaction, request, options)

    def watch(
        self,
        path: StrPath = "",
        *,
        recursive: bool = False,
        follow_releases: bool = False,
        resume_token: str = "",
        volume: str | None = None,
        cancel: Cancellation | None = None,
    ) -> Watch[WatchFilesResponse]:
        """Yields the changes of a file or tree as they are committed, in order for each path, until it is closed.

        The first message comes at once: every change committed after it is reported. After a broken connection the
        watch resumes by itself. `resume_token` continues after the message that had it. At a deployed path,
        `follow_releases` adds the changes of the served release, and a gap at each switch.
        """
        request = WatchFilesRequest(
            volume=self._settings.volume if volume is None else volume,
            path=path_of(path),
            recursive=recursive,
            follow_releases=follow_releases,
        )

        def start(position: str) -> Incoming[WatchFilesResponse]:
            request.resume_token = position
            return self._files.WatchFiles(request, metadata=metadata())

        return Watch(self._connection, start, lambda event: event.resume_token, resume_token, cancel, is_endless=True)

    def changes(
        self,
        path: StrPath = "",
        *,
        recursive: bool = False,
        follow_releases: bool = False,
        resume_token: str = "",
        volume: str | None = None,
        cancel: Cancellation | None = None,
    ) -> Changes:
        """Like `watch`, but yields only changes. Where some may be missing, it raises WATCH_GAP (DATA_LOSS).

        async with client.changes("conf", recursive=True) as changes:
            async for change in changes:
                print(change.revision.path)
        """
        events = self.watch(
            path,
            recursive=recursive,
            follow_releases=follow_releases,
            resume_token=resume_token,
            volume=volume,
            cancel=cancel,
        )
        return Changes(events, resume_token)
