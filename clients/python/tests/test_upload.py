"""How an upload reads its source."""

import hashlib
import io
import os
from pathlib import Path

import pytest

from safefile import Client
from safefile.content import CHUNK_BYTES, Chunker
from tests.service import serving
from tests.test_client import POLICY


def test_a_file_is_read_once(real: Client, folder: str) -> None:
    data, sizes = os.urandom(3 * CHUNK_BYTES + 1), []

    class Counted(io.BytesIO):
        def read(self, size: int | None = -1, /) -> bytes:
            sizes.append(len(piece := super().read(size)))
            return piece

    assert real.upload(folder, Counted(data)).revision.sha256 == hashlib.sha256(data).digest()
    assert sum(sizes) == len(data)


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
