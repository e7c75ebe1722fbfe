"""Reading the past."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterable
from typing import Unpack

from safefile import past_requests
from safefile.aio.connection import Connection, metadata
from safefile.aio.download import Download
from safefile.aio.follow import Watch
from safefile.aio.service import Service
from safefile.keywords import checks_keywords
from safefile.options import CallOptions
from safefile.past_requests import At, point_of
from safefile.path import StrPath, path_of
from safefile.requests import texts
from safefile.settings import PAGE_SIZE
from safefile.v1 import history_service_pb2 as v1
from safefile.v1.common_pb2 import FileInfo
from safefile.v1.history_service_pb2_grpc import HistoryServiceStub


@checks_keywords
class Past(Service):
    """Reads files and trees as they were; `client.history`. The path "" is the whole volume.

    A point is a time, `Point(operation=id)` or `Point(snapshot=name)`.
    """

    def __init__(self, connection: Connection, resumable: Callable[[Download, StrPath, CallOptions], Download]) -> None:
        """`resumable` lets the download of a path go on after a broken connection."""
        super().__init__(connection)
        self._stub = HistoryServiceStub(connection.channel)
        self._resumable = resumable

    async def stat(self, path: StrPath, at: At, **options: Unpack[CallOptions]) -> v1.StatPastResponse:
        """Describes what a path held. Fails with PATH_NOT_FOUND for nothing, and BACKUP_VERSION if unknown."""
        request = v1.StatPastRequest(volume=self._volume(options), path=path_of(path), point=point_of(at))
        return await self._ask(self._stub.StatPast, request, options)

    async def list(
        self,
        path: StrPath,
        at: At,
        *,
        recursive: bool = False,
        page_size: int = PAGE_SIZE,
        on_unknown: Callable[[v1.PathNote], object] = past_requests.refuse_unknown,
        on_note: Callable[[v1.PathNote], object] = lambda _: None,
        **options: Unpack[CallOptions],
    ) -> AsyncIterator[FileInfo]:
        """Yields the entries that a directory had, sorted, over all pages.

        `on_unknown` is called for each path of which history cannot tell what it held. Without it, such a path fails
        the listing. `on_note` is called with a doubt about an entry.
        """
        request = v1.ListPastRequest(
            volume=self._volume(options),
            path=path_of(path),
            point=point_of(at),
            recursive=recursive,
            page_size=page_size,
        )
        async for page in self._connection.pages(self._stub.ListPast, request, options):
            for unknown in page.unknown:
                on_unknown(unknown)
            for note in page.notes:
                on_note(note)
            for each in page.files:
                yield each

    async def download(
        self, path: StrPath, at: At, *, offset: int = 0, limit: int = 0, **options: Unpack[CallOptions]
    ) -> Download:
        """Opens the content that a file had. It is complete only once it has ended without an error."""
        request = v1.ReadPastRequest(
            volume=self._volume(options), path=path_of(path), point=point_of(at), offset=offset, limit=limit
        )
        cancel = options.get("cancel")

        async def attempt() -> Download:
            return await Download.opened(
                self._connection, lambda: self._stub.ReadPast(request, metadata=metadata()), path, cancel
            )

        found = await self._connection.repeated(
            attempt, cancel, self._connection.retry().within(options.get("timeout"))
        )
        if found.revision.path and not found.revision.revision:
            # A revision that is read through a deployed path has no number, so only the point finds it again.
            return found.resuming_by(
                lambda _, start, size: self.download(path, at, offset=start, limit=size, **options)
            )
        return self._resumable(found, path, options)

    async def deleted(
        self, path: StrPath = "", *, recursive: bool = False, page_size: int = PAGE_SIZE, **options: Unpack[CallOptions]
    ) -> AsyncIterator[v1.DeletedEntry]:
        """Yields the paths that have a history and are gone, sorted, over all pages."""
        request = v1.ListDeletedRequest(
            volume=self._volume(options), path=path_of(path), recursive=recursive, page_size=page_size
        )
        async for page in self._connection.pages(self._stub.ListDeleted, request, options):
            for each in page.entries:
                yield each

    async def operations(
        self,
        path: StrPath = "",
        *,
        page_size: int = 0,
        on_warning: Callable[[str], object] = past_requests.refuse_damage,
        **options: Unpack[CallOptions],
    ) -> AsyncIterator[v1.LoggedOperation]:
        """Yields the operations on a tree, newest first, over all pages.

        `on_warning` is called when damage may have hidden operations. Without it, that fails the listing.
        """
        request = v1.ListOperationsRequest(volume=self._volume(options), path=path_of(path), page_size=page_size)
        async for page in self._connection.pages(self._stub.ListOperations, request, options):
            if page.warning:
                on_warning(page.warning)
            for each in page.operations:
                yield each

    def diff(
        self,
        path: StrPath,
        base: At | None = None,
        target: At | None = None,
        *,
        patch: bool = False,
        context_lines: int | None = None,
        include: Iterable[str] = (),
        exclude: Iterable[str] = (),
        **options: Unpack[CallOptions],
    ) -> Watch[v1.DiffTreeResponse]:
        """Yields the differences of a tree between two points. None is the live tree; one side must be given.

        `patch` also sends a patch for `git apply`. `include` and `exclude` are globs, as for a restore. There is no
        timeout. After a broken connection it fails.
        """
        request = v1.DiffTreeRequest(
            volume=self._volume(options),
            path=path_of(path),
            base=None if base is None else point_of(base),
            target=None if target is None else point_of(target),
            patch=patch,
            context_lines=context_lines,
            include=texts(include),
            exclude=texts(exclude),
        )
        return self._stream(self._stub.DiffTree, request, options.get("cancel"))

    async def usage(
        self, path: StrPath = "", *, depth: int = 0, all_entries: bool = False, **options: Unpack[CallOptions]
    ) -> v1.GetUsageResponse:
        """What live files and history take at and below a path. The first row is the path itself.

        Directories get rows down to `depth`; with `all_entries`, files and links do, too. There is no timeout.
        """
        request = v1.GetUsageRequest(volume=self._volume(options), path=path_of(path), depth=depth, all=all_entries)
        whole = v1.GetUsageResponse()
        async with self._stream(self._stub.GetUsage, request, options.get("cancel")) as parts:
            async for part in parts:
                whole.MergeFrom(part)
        return whole
