"""The Safefile service from Python: safe file changes over gRPC.

`Client` is synchronous, `safefile.aio.Client` asynchronous. Generated messages and stubs are in `safefile.v1`.
"""

from safefile.cancellation import Cancellation
from safefile.captures import Captures
from safefile.changes import Changes
from safefile.client import Client
from safefile.download import Download
from safefile.draft import Draft, TextDraft
from safefile.errors import (
    ConditionViolation,
    FieldViolation,
    Outcome,
    QuotaViolation,
    Resource,
    SafefileError,
)
from safefile.follow import Watch
from safefile.health import Health
from safefile.held_lock import HeldLock
from safefile.locks import Locks
from safefile.options import (
    CallOptions,
    CaptureOptions,
    ChangeOptions,
    ClientOptions,
    ExportOptions,
    ImportOptions,
    LockOptions,
    RestoreOptions,
    SnapshotListOptions,
    SnapshotOptions,
    TransactionOptions,
    TreeJobOptions,
    TreeOptions,
    UpdateOptions,
)
from safefile.past import Past
from safefile.reader import Reader
from safefile.retry import RetryPolicy
from safefile.snapshots import Snapshots
from safefile.source import UploadSource
from safefile.state import State, StateFile
from safefile.states import States
from safefile.transaction import Transaction
from safefile.tree_jobs import TreeJobs
from safefile.tree_transaction import TREE_PATHS_MAX, TreeTransaction
from safefile.trouble import Trouble
from safefile.update_state import Updated
from safefile.v1.capture_service_pb2 import RestorePoints
from safefile.v1.common_pb2 import FileInfo, Incident, MutationResult, Point, Revision
from safefile.v1.file_ops_service_pb2 import FileEdit
from safefile.v1.lock_service_pb2 import LockTarget
from safefile.v1.recovery_service_pb2 import RetentionPolicy, UndoSelector

__all__ = [
    "TREE_PATHS_MAX",
    "CallOptions",
    "Cancellation",
    "CaptureOptions",
    "Captures",
    "ChangeOptions",
    "Changes",
    "Client",
    "ClientOptions",
    "ConditionViolation",
    "Download",
    "Draft",
    "ExportOptions",
    "FieldViolation",
    "FileEdit",
    "FileInfo",
    "Health",
    "HeldLock",
    "ImportOptions",
    "Incident",
    "LockOptions",
    "LockTarget",
    "Locks",
    "MutationResult",
    "Outcome",
    "Past",
    "Point",
    "QuotaViolation",
    "Reader",
    "Resource",
    "RestoreOptions",
    "RestorePoints",
    "RetentionPolicy",
    "RetryPolicy",
    "Revision",
    "SafefileError",
    "SnapshotListOptions",
    "SnapshotOptions",
    "Snapshots",
    "State",
    "StateFile",
    "States",
    "TextDraft",
    "Transaction",
    "TransactionOptions",
    "TreeJobOptions",
    "TreeJobs",
    "TreeOptions",
    "TreeTransaction",
    "Trouble",
    "UndoSelector",
    "UpdateOptions",
    "Updated",
    "UploadSource",
    "Watch",
]
