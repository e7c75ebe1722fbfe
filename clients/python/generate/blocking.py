"""Generates the calls of the blocking client from those for asyncio. With --check, it only compares.

The other modules of safefile/aio wait for gRPC, which takes threads in one client and tasks in the other. Each has a
twin that is written by hand, and the two share what does no input or output.
"""

from __future__ import annotations

import re
import subprocess
import sys
import tempfile
from pathlib import Path

PROJECT = Path(__file__).resolve().parent.parent
MODULES = (
    "awaited_restores",
    "captures",
    "changes",
    "client",
    "contents",
    "elections",
    "history",
    "locks",
    "past",
    "replay",
    "service",
    "snapshots",
    "state_reads",
    "state_receiver",
    "states",
    "tree_jobs",
    "trees",
    "updates",
)
# Text with balanced parentheses, two levels deep.
_BALANCED = r"(?:[^()]|\((?:[^()]|\([^()]*\))*\))*"
# In this order. They apply to docstrings, too, so that the examples there fit each client.
RULES = (
    (r"# blocking: ", ""),
    (rf"await (?:awaited|shielded)\(([\w.]+\({_BALANCED}\))\)", r"\1"),
    (rf"(?<![\w\]])\(\s*await ([\w.]+\({_BALANCED}\))\s*\)\.", r"\1."),
    (rf", interrupted\({_BALANCED}\):", ":"),
    (r"\bawait ", ""),
    (r"\ban `async with`", "a `with`"),
    (r"\basync (def|with|for)\b", r"\1"),
    (r"\b(\w+) \| Awaitable\[\1\]", r"\1"),
    (r"\bAwaitable\[(\w+)\]", r"\1"),
    (r"\bAsyncGenerator\[(\w+), None\]", r"Generator[\1, None, None]"),
    (r"\bStopAsyncIteration\b", "StopIteration"),
    (r"\bAsync(Generator|Iterator|Source)\b", r"\1"),
    (r"\b__a(enter|exit|iter|next)__\b", r"__\1__"),
    (r"\ba(close|next)\(", r"\1("),
    (r"\b(safefile|grpc)\.aio\b", r"\1"),
    (r"\bHolding\(hold\)", "hold()"),
    (r"-> Holding\b", "-> HeldLock"),
)


def generate(into: Path) -> None:
    files = [into / f"{module}.py" for module in MODULES]
    for file in files:
        text = (PROJECT / "safefile" / "aio" / file.name).read_text(encoding="utf-8")
        for pattern, replacement in RULES:
            text = re.sub(pattern, replacement, text)
        file.write_text(
            f"# Generated from aio/{file.name} by `dev.sh blocking`. Do not edit.\n{text}", encoding="utf-8"
        )
    # Drops the imports that only asyncio needs, and turns loops that only yield into `yield from`.
    for task in (["check", "--select", "F401,F811,I,UP028", "--fix", "--unsafe-fixes"], ["format"]):
        subprocess.run([sys.executable, "-m", "ruff", *task, "--quiet", "--no-cache", *files], check=True, cwd=PROJECT)


def outdated() -> list[str]:
    with tempfile.TemporaryDirectory() as folder:
        generate(Path(folder))
        made = sorted(Path(folder).iterdir())
        return [file.name for file in made if file.read_bytes() != (PROJECT / "safefile" / file.name).read_bytes()]


if __name__ == "__main__":
    if sys.argv[1:] != ["--check"]:
        generate(PROJECT / "safefile")
    elif names := outdated():
        sys.exit(f"Not what safefile/aio generates: {', '.join(names)}. Edit there, and run `dev.sh blocking`.")
