"""The tests that fsspec has for all file systems."""

from typing import Any

import fsspec
import pytest
from fsspec.tests import abstract

from tests.conftest import Replica


class Fixtures(abstract.AbstractFixtures):  # type: ignore[misc]
    @pytest.fixture
    def fs(self, replica: Replica) -> Any:
        return fsspec.filesystem("safefile", address=replica.address)

    @pytest.fixture
    def fs_path(self, folder: str) -> str:
        return folder


class TestCopy(abstract.AbstractCopyTests, Fixtures):  # type: ignore[misc]
    pass


class TestGet(abstract.AbstractGetTests, Fixtures):  # type: ignore[misc]
    pass


class TestPut(abstract.AbstractPutTests, Fixtures):  # type: ignore[misc]
    pass


class TestOpen(abstract.AbstractOpenTests, Fixtures):  # type: ignore[misc]
    pass


class TestPipe(abstract.AbstractPipeTests, Fixtures):  # type: ignore[misc]
    pass
