"""The memory of one message serves the next."""

from __future__ import annotations

import platform
import subprocess
import sys

import pytest

# A new process, because the allocator of this one has freed large blocks before.
PROGRAM = """
import resource, safefile, socket
from safefile.v1.file_ops_service_pb2 import WriteFileRequest
data = b"x" * 1_000_000
with socket.create_server(("127.0.0.1", 0)) as own, safefile.Client(f"127.0.0.1:{own.getsockname()[1]}"):
    before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
    for _ in range(100):
        WriteFileRequest(data=data).SerializeToString()
    print((resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before) // 100)
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc adapts its thresholds")
def test_a_message_takes_few_page_faults() -> None:
    faults = int(subprocess.run([sys.executable, "-c", PROGRAM], check=True, capture_output=True).stdout)
    # The data alone fills 245 pages.
    assert faults < 100
