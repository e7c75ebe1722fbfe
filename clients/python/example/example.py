"""What the service does, in six parts. Needs a running replica; SAFEFILE_ADDRESS names it."""

import hashlib
import os
import sys
import uuid
from collections.abc import Iterator
from contextlib import suppress

import safefile
from safefile.v1.common_pb2 import RevisionKind

ADDRESS = os.environ.get("SAFEFILE_ADDRESS", "127.0.0.1:7420")
DIRECTORY = os.environ.get("SAFEFILE_DIRECTORY", "example")


def write(client: safefile.Client) -> None:
    # [write]
    # Revision 0 means that nothing may be there. When this returns, the file is on disk, and visible as a whole.
    result = client.write(f"{DIRECTORY}/notes.txt", b"hello\n", if_revision=0)
    print(f"write: revision {result.revision.revision}, {result.file.size_bytes} bytes")
    # [end]


def conflict(client: safefile.Client) -> None:
    # [conflict]
    path = f"{DIRECTORY}/notes.txt"
    _, file = client.read(path)
    client.write(path, b"hello again\n", etag=file.etag)
    try:
        # A writer that read the file before that change cannot overwrite it.
        client.write(path, b"hello from the past\n", etag=file.etag)
    except safefile.SafefileError as error:
        print(f"conflict: {error.reason}, {error.outcome}, the file is at revision {error.metadata['revision']}")
    # [end]


def transaction(client: safefile.Client) -> str:
    # [transaction]
    steps = safefile.Transaction()
    for name in ("a", "b", "c"):
        steps.write(f"{DIRECTORY}/tree/{name}", name.encode())
    # All three files are written or none, even after a crash.
    done = client.transaction(steps)
    print(f"transaction: {len(done.items)} changes, all or none")
    return done.result.operation_id
    # [end]


def watch(client: safefile.Client) -> None:
    # [watch]
    with client.watch(DIRECTORY, recursive=True) as events:
        # The first message comes at once. Every change committed after it is reported.
        next(events)
        client.write(f"{DIRECTORY}/watched.txt", b"look")
        revision = next(event.change.revision for event in events if event.HasField("change"))
        kind = RevisionKind.Name(revision.kind).removeprefix("REVISION_KIND_")
        print(f"watch: {kind} of {os.path.basename(revision.path)}, revision {revision.revision}")
    # [end]


def upload(client: safefile.Client) -> None:
    content = os.urandom(4 * 1024 * 1024)

    # [upload]
    def broken() -> Iterator[bytes]:
        yield content[: len(content) - 1024]
        raise OSError("the disk it is read from went away")

    # When the upload fails, the service keeps the received bytes under this name for a day.
    upload_id = str(uuid.uuid4())
    went_on: list[int] = []
    with suppress(OSError):
        client.upload(f"{DIRECTORY}/large.bin", broken, upload_id=upload_id)
    result = client.upload(f"{DIRECTORY}/large.bin", content, upload_id=upload_id, on_resumed=went_on.append)
    equal = result.revision.sha256 == hashlib.sha256(content).digest()
    print(
        f"upload: broke off, {'went on' if went_on else 'began again'}, {result.file.size_bytes} bytes, "
        f"digest {'equal' if equal else 'different'}"
    )
    # [end]


def restore(client: safefile.Client, operation: str) -> None:
    # [restore]
    client.remove(f"{DIRECTORY}/tree", recursive=True)
    # Back to the state right after that operation. This raises JOB_INCOMPLETE unless every file is back.
    job = client.run_restore(
        f"{DIRECTORY}/tree",
        tree=True,
        as_of_operation=operation,
        on_progress=lambda now: print(f"{now.files_processed} of {now.files_total} files", file=sys.stderr),
    )
    print(f"restore: {job.progress.files_done} of {job.progress.files_total} files, SUCCEEDED")
    # [end]


with safefile.Client(ADDRESS) as client:
    write(client)
    conflict(client)
    operation = transaction(client)
    watch(client)
    upload(client)
    restore(client, operation)
