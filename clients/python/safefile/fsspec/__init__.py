"""The file system `safefile://` for fsspec, and so for pandas and pyarrow. It needs the extra `fsspec`."""

from safefile.fsspec.file_system import SafefileFileSystem
from safefile.fsspec.transaction import SafefileTransaction

__all__ = ["SafefileFileSystem", "SafefileTransaction"]
