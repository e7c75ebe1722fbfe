# Links, moves, captures, snapshots, and reading the past.

- name: links
  shows: a link is made once, replaces a file only when told so, and is never read as a file
  steps:
    - { do: write, with: { path: a, content: { text: one } }, as: point }
    - { fault: { on: MakeLink, times: 1, lose: { code: UNAVAILABLE } } }
    - do: link
      with: { path: l, target: { $base64: a }, updateTime: "2020-02-03T04:05:06Z" }
      expect: { replayed: true, revision: { revision: 1, linkTarget: YQ== } }
      as: made
    - { wire: { on: MakeLink, calls: 2, requestIds: 1 } }
    - { file: { path: l, text: one } }
    - do: stat
      with: { path: l }
      expect: { file: { type: FILE_TYPE_SYMLINK, linkTarget: YQ==, updateTime: "2020-02-03T04:05:06Z" } }
    - { do: read, with: { path: l }, error: { reason: PATH_INVALID } }
    - { do: readRevision, with: { path: l, revision: 1 }, error: { reason: PATH_INVALID } }
    - { do: downloadPast, with: { path: l, point: { operation: $made.operationId } }, error: { reason: PATH_INVALID } }
    - { do: link, with: { path: a, target: { $base64: b } }, error: { reason: ALREADY_EXISTS, outcome: NOT_COMMITTED } }
    - { do: link, with: { path: a, target: { $base64: b }, overwrite: true }, expect: { backupRevision: 1 } }
  plants:
    - { on: StatFile, set: { file.linkTarget: Yg== } }

- name: follow-a-move
  shows: history follows a move, and the client notices a listing that does not
  steps:
    - { do: write, with: { path: old, content: { text: "one\n" } } }
    - { do: move, with: { path: old, target: new } }
    - { do: write, with: { path: new, content: { text: "two\n" } } }
    - do: follow
      with: { path: new }
      expect: { revisions: { $has: [{ path: new, movedFrom: { path: old } }, { path: old, revision: 1 }] } }
    - { do: diff, with: { path: new, basePath: old, baseRevision: 1 }, expect: { base: { path: old } } }
    - { fault: { on: ListRevisions, set: { followed: false } } }
    - { do: follow, with: { path: new }, error: { code: UNIMPLEMENTED } }
    - { do: followNoting, with: { path: new }, expect: { noted: [not followed], revisions: { $any: true } } }
  plants:
    - { on: ListRevisions, set: { followed: true } }

- name: tree-job
  shows: a job in batches starts once, is watched through a broken stream, and merges only when told
  steps:
    - { outside: { path: t/a, text: one } }
    - { fault: { on: StartTreeJob, times: 1, lose: { code: UNAVAILABLE } } }
    - { fault: { on: WatchTreeJob, times: 1, lose: { code: UNAVAILABLE } } }
    - do: runTreeJob
      with: { action: TREE_JOB_ACTION_MOVE, path: t, targetPath: u, labels: { by: case } }
      expect: { progress: { state: TREE_JOB_STATE_SUCCEEDED, entriesDone: 2 } }
      as: job
    - { wire: { on: StartTreeJob, calls: 2, requestIds: 1 } }
    - { do: revisions, with: { path: u/a }, expect: { revisions: [{ sizeBytes: 3, labels: { by: case } }] } }
    - { outside: { path: v/b, text: two } }
    - do: startTreeJob
      with: { action: TREE_JOB_ACTION_COPY, path: u, targetPath: v }
      error: { code: ALREADY_EXISTS }
    - { do: startTreeJob, with: { action: TREE_JOB_ACTION_COPY, path: u, targetPath: v, merge: true }, as: second }
    - do: watchTreeJob
      with: { jobId: $second.jobId }
      expect: { jobs: { $has: [{ progress: { state: TREE_JOB_STATE_SUCCEEDED, entriesDone: 1 } }] } }
    - { do: getTreeJob, with: { jobId: $job.jobId }, expect: { request: { path: t } } }
    - { do: cancelTreeJob, with: { jobId: $job.jobId }, expect: { endTime: { $any: true } } }
    - do: treeJobs
      with: { pageSize: 1 }
      expect: { jobs: { $has: [{ jobId: $second.jobId }, { jobId: $job.jobId }] } }
  plants:
    - { on: ListTreeJobs, drop: jobs }

- name: capture
  shows: what another program wrote is reported, captured once, and watched through a broken stream
  steps:
    - { outside: { path: t/a, text: one } }
    - { outside: { path: t/b.tmp, text: two } }
    - do: status
      with: { path: t, exclude: ["*.tmp"] }
      expect: { events: { $has: [{ entry: { path: t/a } }, { summary: { sizeBytes: 3 } }] } }
    - { fault: { on: GetStatus, failAfterMessages: 1 } }
    - { do: status, with: { path: t }, error: { code: UNAVAILABLE } }
    - { wire: { on: GetStatus, calls: 2 } }
    - { fault: { on: StartCapture, times: 1, lose: { code: UNAVAILABLE } } }
    - { fault: { on: WatchCapture, times: 1, lose: { code: UNAVAILABLE } } }
    - do: runCapture
      with: { path: t, exclude: ["*.tmp"], labels: { by: case } }
      expect: { progress: { state: CAPTURE_STATE_SUCCEEDED } }
      as: job
    - { wire: { on: StartCapture, calls: 2, requestIds: 1 } }
    - { do: revisions, with: { path: t/a }, expect: { revisions: [{ sizeBytes: 3, labels: { by: case } }] } }
    - { do: getRevision, with: { path: t/b.tmp }, error: { code: NOT_FOUND } }
    - { do: startCapture, with: { path: t, requestId: r }, as: second }
    - { do: startCapture, with: { path: t, requestId: r }, expect: { captureId: $second.captureId } }
    - do: watchCapture
      with: { captureId: $second.captureId }
      expect: { captures: { $has: [{ progress: { state: CAPTURE_STATE_SUCCEEDED, entriesNew: 1 } }] } }
    - { do: getCapture, with: { captureId: $job.captureId }, expect: { request: { path: t } } }
    - { do: cancelCapture, with: { captureId: $job.captureId }, expect: { endTime: { $any: true } } }
    - do: captures
      with: { pageSize: 1 }
      expect: { captures: { $has: [{ captureId: $second.captureId }, { captureId: $job.captureId }] } }
  plants:
    - { on: GetStatus, drop: summary }

- name: capture-schedule
  shows: a schedule is stored, changed, listed and removed
  steps:
    - { outside: { path: t/a, text: one } }
    - { do: schedule, with: { path: t, interval: 86400s, exclude: [a] }, expect: { interval: 86400s, exclude: [a] } }
    - { do: schedule, with: { path: t, interval: 7200s }, expect: { interval: 7200s, exclude: [a] } }
    - { do: schedules, expect: { schedules: { $has: [{ path: t }] } } }
    - { do: unschedule, with: { path: t }, expect: { deleted: true } }
    - { do: unschedule, with: { path: t }, expect: { deleted: false } }
  plants:
    - { on: DeleteCaptureSchedule, set: { deleted: true } }

- name: snapshot
  shows: a snapshot is made once, and reads, exports and restores take its name
  steps:
    - { outside: { path: t/a, text: old } }
    - { fault: { on: CreateSnapshot, times: 1, lose: { code: UNAVAILABLE } } }
    - do: createSnapshot
      with: { path: t, name: s, lifetime: 3600s, exclude: ["*.tmp"] }
      expect: { replayed: true, snapshot: { name: s, captured: true, exclude: ["*.tmp"], expireTime: { $any: true } } }
      as: made
    - { wire: { on: CreateSnapshot, calls: 2, requestIds: 1 } }
    - { do: getSnapshot, with: { name: s }, expect: { snapshotId: $made.snapshot.snapshotId } }
    - { do: snapshots, with: { path: t }, expect: { snapshots: { $has: [{ name: s }] } } }
    - { do: write, with: { path: t/a, content: { text: newer } } }
    - { do: statPast, with: { path: t/a, point: { snapshot: s } }, expect: { file: { sizeBytes: 3 } } }
    - {
        do: importTree,
        with: { export: { path: t, asOfSnapshot: s }, header: { path: copy, stripComponents: 3 } },
        as: job,
      }
    - { do: watchRestore, with: { restoreId: $job.restoreId } }
    - { file: { path: copy/a, text: old } }
    - { do: startRestore, with: { path: t, tree: true, asOfSnapshot: s }, as: job }
    - { do: watchRestore, with: { restoreId: $job.restoreId } }
    - { file: { path: t/a, text: old } }
    # A snapshot with another id stays.
    - { fault: { on: GetSnapshot, times: 1, set: { snapshot.snapshotId: earlier } } }
    - { do: deleteSnapshot, with: { name: s } }
    - { fault: { on: DeleteSnapshot, times: 1, lose: { code: UNAVAILABLE } } }
    - { do: deleteSnapshot, with: { name: s }, expect: { snapshotId: $made.snapshot.snapshotId } }
    - { do: getSnapshot, with: { name: s }, error: { reason: BACKUP_VERSION } }
  plants:
    - { on: CreateSnapshot, drop: snapshot }

- name: checkpoints
  shows: snapshots are found by their labels over all pages, a diff takes globs, and a copy is reset
  steps:
    - { outside: { path: t/a, text: old } }
    - do: createSnapshot
      with: { path: t, name: step-1, labels: { run: x, step: "1" } }
      expect: { snapshot: { labels: { run: x, step: "1" } } }
    - { do: createSnapshot, with: { path: t, name: other, labels: { run: y }, skipCapture: true } }
    - { do: createSnapshot, with: { path: t, name: step-2, labels: { run: x, step: "2" }, skipCapture: true } }
    - do: findSnapshots
      with: { path: t, labels: { run: x }, pageSize: 1, newestFirst: true }
      expect: { snapshots: [{ name: step-2 }, { name: step-1 }] }
    - { wire: { on: ListSnapshots, calls: 2 } }
    - { do: findSnapshots, with: { path: t, namePrefix: oth }, expect: { snapshots: [{ name: other }] } }
    # The plain list follows pages, too. This token is the id 0, so the second page has all three.
    - { fault: { on: ListSnapshots, times: 1, set: { snapshots: [], nextPageToken: MA } } }
    - { do: snapshots, with: { path: t }, expect: { snapshots: [{ name: step-1 }, { name: other }, { name: step-2 }] } }
    - { do: write, with: { path: t/a.txt, content: { text: new } } }
    - { do: write, with: { path: t/b.txt, content: { text: new } } }
    - { do: write, with: { path: t/c.log, content: { text: new } } }
    - do: diffTree
      with: { path: t, base: { snapshot: step-1 }, include: ["**/*.txt"], exclude: [a.txt] }
      expect: { events: [{ entries: [{ path: t/b.txt }] }] }
    - { do: write, with: { path: fork/extra, content: { text: new } } }
    - do: startRestore
      with: { path: t, tree: true, asOfSnapshot: step-1, targetPath: fork, deleteExtra: true }
      as: job
    - { do: watchRestore, with: { restoreId: $job.restoreId } }
    - { file: { path: fork/a, text: old } }
    - { do: stat, with: { path: fork/extra }, error: { code: NOT_FOUND } }
    - { do: deleteSnapshot, with: { name: step-1 } }
    - { do: deleteSnapshot, with: { name: step-2 } }
    - { do: deleteSnapshot, with: { name: other } }
  plants:
    - { on: ListSnapshots, set: { nextPageToken: "" } }

- name: read-the-past
  shows: a tree is listed, read and compared as it was, and a listing with gaps fails unless the caller takes them
  steps:
    - { do: write, with: { path: t/d/gone, content: { text: gone } } }
    - { do: write, with: { path: t/a, content: { text: "0123456789" } }, as: point }
    - { do: write, with: { path: t/a, content: { text: new } } }
    - { do: remove, with: { path: t/d/gone } }
    - do: listPast
      with: { path: t, point: { operation: $point.result.operationId }, recursive: true, pageSize: 1 }
      expect: { files: [{ path: t/a, sizeBytes: 10 }, { path: t/d }, { path: t/d/gone }] }
    - { do: statPast, with: { path: t/a, point: { time: "2001-01-01T00:00:00Z" } }, error: { code: NOT_FOUND } }
    - { fault: { on: ReadPast, times: 1, failAfterMessages: 2 } }
    - do: downloadPast
      with: { path: t/a, point: { operation: $point.result.operationId }, offset: 2, limit: 3 }
      expect: { content: { text: "234" } }
    - {
        do: deleted,
        with: { path: t, recursive: true },
        expect: { entries: [{ path: t/d/gone, last: { sizeBytes: 4 } }] },
      }
    - { do: operations, with: { path: t, pageSize: 3 }, expect: { operations: { $length: 4 } } }
    - do: diffTree
      with: { path: t, base: { operation: $point.result.operationId }, patch: true }
      expect: { events: { $has: [{ entries: { $has: [{ path: t/a, kind: DIFF_KIND_MODIFIED }] } }] } }
    - { do: usage, with: { path: t, depth: 1 }, expect: { usages: [{ path: t, liveBytes: 3 }, { path: t/d }] } }
    - { fault: { on: ListPast, set: { unknown: [{ path: u, note: lost }], notes: [{ path: n, note: doubt }] } } }
    - do: listPast
      with: { path: t, point: { operation: $point.result.operationId } }
      error: { code: NOT_FOUND, metadata: { path: u } }
    - do: listPastNoting
      with: { path: t, point: { operation: $point.result.operationId } }
      expect: { noted: [u, n], files: { $length: 2 } }
    - { fault: { on: ListOperations, set: { warning: damage } } }
    - { do: operations, with: { path: t }, error: { code: DATA_LOSS, message: damage } }
    - { do: operationsNoting, with: { path: t }, expect: { noted: { $has: [damage] }, operations: { $length: 4 } } }
  plants:
    - { on: ListPast, set: { unknown: [] } }
