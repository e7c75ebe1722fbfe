"""The default name of a lock's holder."""

import os
import socket
import sys
from pathlib import PurePath

# Twice this and a pid fit into the 128 characters that the service takes.
_PART_LENGTH_MAX = 56


def owner_name() -> str:
    """PROGRAM@HOST:PID. After `python -m package`, the program is the package."""
    script = PurePath(sys.argv[0] if sys.argv else "")
    program = script.parent.name if script.name == "__main__.py" else script.name
    if program in ("", "-", "-c", "-m"):
        program = "python"
    return f"{_shortened(program)}@{_shortened(socket.gethostname())}:{os.getpid()}"


def _shortened(text: str) -> str:
    # The service counts a character beyond U+FFFF twice.
    return "".join(each if each.isprintable() and each <= "\uffff" else "?" for each in text[:_PART_LENGTH_MAX])
