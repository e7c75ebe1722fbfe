"""The asynchronous client: as the synchronous one, with coroutines and asynchronous iterators."""

from safefile.aio.captures import Captures
from safefile.aio.changes import Changes
from safefile.aio.client import Client
from safefile.aio.download import Download
from safefile.aio.follow import Watch
from safefile.aio.held_lock import HeldLock
from safefile.aio.locks import Locks
from safefile.aio.past import Past
from safefile.aio.snapshots import Snapshots
from safefile.aio.source import UploadSource
from safefile.aio.states import States
from safefile.aio.tree_jobs import TreeJobs

__all__ = [
    "Captures",
    "Changes",
    "Client",
    "Download",
    "HeldLock",
    "Locks",
    "Past",
    "Snapshots",
    "States",
    "TreeJobs",
    "UploadSource",
    "Watch",
]
