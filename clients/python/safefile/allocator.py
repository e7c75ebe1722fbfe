"""Lets the C library use the memory of messages again."""

# More than the largest buffer of a message: protobuf encodes 1 MiB in a buffer of 2 MiB.
_BLOCK_BYTES = 4 * 1024 * 1024


def keep_freed_buffers() -> None:
    """Without this, glibc returns the buffers of each message to the kernel, and the next has a fault for each page.

    It keeps up to twice the largest block that the process has freed so far: see M_MMAP_THRESHOLD in mallopt(3). This
    block is never touched, so it costs no memory. A program that has set the thresholds itself is not affected.
    """
    bytes(_BLOCK_BYTES)
