"""How an upload reads its source."""

import hashlib
import io
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import grpc
import pytest

from safefile import Client, SafefileError
from safefile.aio.connection import awaited
from safefile.content import CHUNK_BYTES, Chunker
from safefile.source import Source
from tests.conftest import Replica
from tests.service import serving
from tests.test_client import POLICY
from tests.test_failover import both_clients, using


def test_a_file_is_read_once(real: Client, folder: str) -> None:
    data, sizes = os.urandom(3 * CHUNK_BYTES + 1), []

    class Counted(io.BytesIO):
        def read(self, size: int | None = -1, /) -> bytes:
            sizes.append(len(piece := super().read(size)))
            return piece

    assert real.upload(folder, Counted(data)).revision.sha256 == hashlib.sha256(data).digest()
    assert sum(sizes) == len(data)


def test_the_generator_of_a_failed_upload_does_not_empty_a_file(real: Client, folder: str) -> None:
    source = (piece for piece in [b"once"])
    real.write(folder, b"before")
    with pytest.raises(SafefileError):
        real.upload(folder, source, if_revision=99)
    with pytest.raises(ValueError, match="earlier upload"):
        real.upload(folder, source)
    assert real.stat(folder).size_bytes == len(b"before")


def test_a_piece_that_is_a_chunk_is_not_copied() -> None:
    piece = bytes(CHUNK_BYTES)
    assert next(Chunker().feed(piece)) is piece


def test_a_file_that_has_changed_is_not_resumed(tmp_path: Path) -> None:
    source = tmp_path / "source"
    source.write_bytes(bytes(64 * CHUNK_BYTES))

    def change(sent_bytes: int) -> None:
        if sent_bytes == CHUNK_BYTES:
            os.truncate(source, 65 * CHUNK_BYTES)

    with serving() as service, Client(service.address, retry=POLICY) as client:
        service.failures, service.upload_messages = 1, 3
        with pytest.raises(OSError, match="has changed since its upload began"):
            client.upload("a", source, on_progress=change)


@both_clients
def test_a_source_that_fails_as_unavailable_is_not_taken_for_ended(kind: Any, replica: Replica, folder: str) -> None:
    def download() -> Iterator[bytes]:
        yield bytes(CHUNK_BYTES)
        raise SafefileError(grpc.StatusCode.UNAVAILABLE, "the source's own")

    async def work(client: Any) -> None:
        with pytest.raises(SafefileError, match="the source's own"):
            await awaited(client.upload(folder, download()))

    using(kind(replica.address), work)
    assert not (replica.volume / folder).exists()


def test_a_pipe_gives_what_has_come() -> None:
    ends = os.pipe()
    with open(ends[0], "rb") as pipe, open(ends[1], "wb", buffering=0) as writer:
        writer.write(b"a line")
        pieces = Source(pipe).pieces(0)
        assert next(pieces) == b"a line"
        os.set_blocking(ends[0], False)
        with pytest.raises(BlockingIOError):
            next(pieces)
