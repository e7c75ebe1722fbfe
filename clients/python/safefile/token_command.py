"""Tokens from a program, such as the login of a company."""

from __future__ import annotations

import subprocess
import threading
import time
from collections.abc import Sequence

from safefile import forks

# A person may have to log in meanwhile.
_SECONDS_MAX = 600


class TokenCommand:
    """Returns what the program prints. A token is kept until the service refuses it."""

    def __init__(self, command: Sequence[str]) -> None:
        self.command = command
        self._running = threading.Lock()
        self._token: str | None = None
        self._printed = 0.0
        forks.register(self)

    def after_fork(self) -> None:
        self._running = threading.Lock()

    def __call__(self) -> str:
        with self._running:
            if self._token is None:
                self._token = self._run()
                self._printed = time.monotonic()
            return self._token

    def forget(self, since: float) -> None:
        """Drops a token from before that monotonic time. The refusals of several calls are about the same old one."""
        with self._running:
            if self._printed <= since:
                self._token = None

    def _run(self) -> str:
        try:
            # Standard input may hold the content of a file.
            done = subprocess.run(self.command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, timeout=_SECONDS_MAX)
        except OSError as error:
            problem = str(error)
        except subprocess.TimeoutExpired:
            problem = f"it took more than {_SECONDS_MAX} s"
        else:
            if done.returncode == 0:
                return done.stdout.decode(errors="replace").strip()
            problem = "it was ended by a signal" if done.returncode < 0 else f"it ended with code {done.returncode}"
        raise ValueError(f"The tokenCommand {self.command[0]} gave no token: {problem}.")
