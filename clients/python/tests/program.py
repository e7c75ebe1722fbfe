"""Runs a program in a process of its own, where it may fork, patch and count threads."""

import subprocess
import sys
import textwrap

from tests.conftest import PROJECT, Replica

# Each process ends by itself if it hangs. An alarm is not inherited.
_PRELUDE = """
import os, signal, sys
signal.alarm(45)
os.register_at_fork(after_in_child=lambda: signal.alarm(30))
address, folder = sys.argv[1:]

def forked(work):
    if (pid := os.fork()) == 0:
        work()
        sys.exit(0)
    assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == 0
"""


def run_program(program: str, replica: Replica, folder: str) -> None:
    command = [sys.executable, "-c", _PRELUDE + textwrap.dedent(program), replica.address, folder]
    done = subprocess.run(command, cwd=PROJECT, capture_output=True, text=True)
    assert (done.returncode, "Traceback" in done.stderr) == (0, False), done.stderr
