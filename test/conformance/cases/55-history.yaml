# Single revisions, retention, verification, restore jobs and archives.

- name: diff-and-undelete
  shows: revisions are described and compared, and an undelete whose answer is lost happens once
  steps:
    - { do: write, with: { path: a, content: { text: "one\n" } } }
    - { do: write, with: { path: a, content: { text: "zwölf\n" } } }
    - { do: remove, with: { path: a } }
    - { do: getRevision, with: { path: a, revision: 1 }, expect: { revision: 1, sizeBytes: 4 } }
    - do: diff
      with: { path: a, baseRevision: 1, targetRevision: 2 }
      expect: { diff: "--- a/a\n+++ b/a\n@@ -1,1 +1,1 @@\n-one\n+zwölf\n" }
    - { fault: { on: UndeleteFile, times: 1, lose: { code: UNAVAILABLE } } }
    - { do: undelete, with: { path: a }, expect: { replayed: true, revision: { revision: 4, sourceRevision: 2 } } }
    - { file: { path: a, text: "zwölf\n" } }
    - { do: undelete, with: { path: a }, error: { reason: ALREADY_EXISTS, outcome: NOT_COMMITTED } }
  plants:
    - { on: DiffRevisions, set: { diff: other } }

- name: pins-and-policies
  shows: revisions are pinned, and retention policies are set, listed and removed
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    - { do: pin, with: { path: a, revision: 1 }, expect: { pinned: true } }
    - { do: revisions, with: { path: a }, expect: { revisions: [{ pinned: true }] } }
    - { do: unpin, with: { path: a, revision: 1 }, expect: { pinned: false } }
    - { do: setRetention, with: { policies: [{ path: a, keepLast: 3 }] } }
    - { do: getRetention, expect: { policies: { $has: [{ path: a, keepLast: 3 }] } } }
    - { do: setRetention, with: { removePaths: [a] }, expect: { policies: { $not: { $has: [{ path: a }] } } } }
    # A run would pack the contents of all other cases, so this one is refused.
    - do: applyRetention
      with: { path: a, dryRun: true, policies: [{ path: a, keepLast: -1 }] }
      error: { reason: ARGUMENT_INVALID, fieldViolations: [{ field: "policies[0].keep_last" }] }
    - do: applyRetention
      with: { path: a, trustClock: true }
      error: { reason: ARGUMENT_INVALID, fieldViolations: [{ field: trust_clock }] }
  plants:
    - { on: PinRevision, set: { revision.pinned: false } }

- name: purge
  shows: a purge sends its revision and its flags, and a refusal names the field
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    # A purge would pack the contents of all other cases, so these are refused.
    - do: purge
      with: { path: a, revision: 1, dryRun: true }
      error: { reason: ARGUMENT_INVALID, fieldViolations: [{ field: revision }] }
    - { do: purge, with: { path: a, revision: 2 }, error: { reason: BACKUP_VERSION } }
    - { do: purge, with: { path: a, revision: 2, recursive: true }, error: { reason: ARGUMENT_INVALID } }
    - { do: purge, with: { path: never, rewriteSnapshots: true }, error: { reason: PATH_NOT_FOUND } }
    - { file: { path: a, text: one } }
  plants:
    - { on: PurgeRevisions, refuse: { code: INTERNAL } }

- name: verify-store
  shows: a verification reports its findings and ends with a summary
  steps:
    - { do: write, with: { path: t/a, content: { text: one } } }
    - { outside: { path: t/a, text: other } }
    - do: verifyStore
      with: { path: t, dryRun: true }
      expect:
        events:
          $has: [{ finding: { problem: VERIFY_PROBLEM_LIVE_DIFFERS, path: t/a } }, { summary: { findings: 1 } }]
  plants:
    - { on: VerifyStore, drop: summary }

- name: no-mirror
  shows: each call about the mirror reaches the service, and tells that it has none
  steps:
    - { do: getMirror, error: { reason: MIRROR_UNAVAILABLE } }
    - { do: waitForMirror, error: { reason: MIRROR_UNAVAILABLE } }
    - { do: verifyMirror, with: { allStates: true, dryRun: true }, error: { reason: MIRROR_UNAVAILABLE } }
    - { do: pruneMirror, error: { reason: MIRROR_UNAVAILABLE } }
  plants:
    - { on: WaitForMirror, refuse: { code: INTERNAL } }

- name: plan-and-undo
  shows: a dry run is carried out, found among the jobs, and taken back
  steps:
    - { do: write, with: { path: t/a, content: { text: old } }, as: point }
    - { do: write, with: { path: t/a, content: { text: new } } }
    - do: startRestore
      with: { path: t, tree: true, asOfOperation: $point.result.operationId, dryRun: true }
      as: plan
    - { do: watchRestore, with: { restoreId: $plan.restoreId } }
    - { do: startPlan, with: { planId: $plan.restoreId }, as: job }
    - { do: watchRestore, with: { restoreId: $job.restoreId } }
    - { file: { path: t/a, text: old } }
    - { do: getRestore, with: { restoreId: $job.restoreId }, expect: { progress: { filesRestored: 1 } } }
    - do: restores
      with: { pageSize: 1 }
      expect: { restores: { $has: [{ restoreId: $job.restoreId }, { restoreId: $plan.restoreId }] } }
    - { do: cancelRestore, with: { restoreId: $job.restoreId }, error: { reason: RECOVERY_RESTORE } }
    - { do: undo, with: { path: t, undo: { restoreId: $job.restoreId } }, as: undone }
    - { do: watchRestore, with: { restoreId: $undone.restoreId } }
    - { file: { path: t/a, text: new } }
  plants:
    - { on: GetRestore, set: { restore.progress.filesRestored: 2 } }

- name: undo-of-a-caller
  shows: an undo selects the changes of one caller from a time on, before another time, and below a path
  steps:
    - { do: write, with: { path: t/a, content: { text: good } } }
    - { file: { path: t/a, text: good } }
    - { do: write, with: { path: beside, content: { text: stays } }, as: first }
    - { do: write, with: { path: t/a, content: { text: ruined } } }
    - { file: { path: t/a, text: ruined } }
    - { do: write, with: { path: t/b, content: { text: mended } }, as: mended }
    - do: undo
      with: { path: t, undo: { identity: "token:other", sinceTime: $first.result.revision.createTime } }
      as: other
    - { do: watchRestore, with: { restoreId: $other.restoreId } }
    - { file: { path: t/a, text: ruined } }
    - do: undo
      with:
        path: t
        undo:
          identity: $caller
          sinceTime: $first.result.revision.createTime
          untilTime: $mended.result.revision.createTime
      as: job
    - { do: watchRestore, with: { restoreId: $job.restoreId } }
    - {
        do: getRestore,
        with: { restoreId: $job.restoreId },
        expect: { progress: { filesRestored: 1, complete: true } },
      }
    - { file: { path: t/a, text: good } }
    - { file: { path: t/b, text: mended } }
    - { file: { path: beside, text: stays } }
  plants:
    - { on: GetRestore, set: { restore.progress.filesRestored: 2 } }

- name: export-and-import
  shows: an earlier state of a tree streams out as an archive, and in as a job
  steps:
    - { do: write, with: { path: t/large, content: { fill: { size: 1500000, seed: 3 } } } }
    - { do: write, with: { path: t/a, content: { text: old } }, as: point }
    - { do: write, with: { path: t/a, content: { text: new } } }
    - do: importTree
      # The directory of a run has two names.
      with:
        export: { path: t, asOfOperation: $point.result.operationId }
        header: { path: copy, stripComponents: 3 }
      as: job
    - { do: watchRestore, with: { restoreId: $job.restoreId } }
    - { file: { path: copy/a, text: old } }
    - do: stat
      with: { path: copy/large }
      expect: { file: { sha256: { $sha256: { fill: { size: 1500000, seed: 3 } } } } }
  plants:
    - { on: ExportTree, drop: trailer }

- name: export-of-estimated-size
  shows: an archive whose size is an estimate may have more or fewer bytes
  steps:
    - { do: write, with: { path: t/a, content: { text: one } } }
    - { fault: { on: ExportTree, times: 1, set: { header.sizeBytes: "512", header.sizeEstimated: true } } }
    - { do: importTree, with: { export: { path: t }, header: { path: more, stripComponents: 3 } }, as: job }
    - { do: watchRestore, with: { restoreId: $job.restoreId } }
    - { file: { path: more/a, text: one } }
    - { fault: { on: ExportTree, times: 1, set: { header.sizeBytes: "512000", header.sizeEstimated: true } } }
    - { do: importTree, with: { export: { path: t }, header: { path: fewer, stripComponents: 3 } }, as: job }
    - { do: watchRestore, with: { restoreId: $job.restoreId } }
    - { file: { path: fewer/a, text: one } }
  plants:
    - { on: ExportTree, drop: trailer }

- name: large-import-waits
  shows: the wait for the answer grows with the archive, which the replica flushes first
  settings: { deadlineMs: 1 }
  steps:
    - { do: upload, with: { path: t/a, content: { fill: { size: 20000000, seed: 4 } }, deadlineMs: 30000 } }
    - { do: importTree, with: { export: { path: t }, header: { path: copy, stripComponents: 3 } }, as: job }
    - { do: watchRestore, with: { restoreId: $job.restoreId } }
    - { do: stat, with: { path: copy/a, deadlineMs: 30000 }, expect: { file: { sizeBytes: 20000000 } } }
  plants:
    - { on: ImportTree, refuse: { code: DEADLINE_EXCEEDED } }

- name: import-under-lock
  shows: a job acts under the lock of its caller
  steps:
    - { do: write, with: { path: t/a, content: { text: one } } }
    - { do: acquire, with: { targets: [{ path: copy/a }], ttlMs: 20000 }, as: got }
    - do: importTree
      with: { export: { path: t }, header: { path: copy, stripComponents: 3, lockId: $got.lock.lockId } }
      as: job
    - { do: watchRestore, with: { restoreId: $job.restoreId } }
    - { file: { path: copy/a, text: one } }
    - { do: release, with: { lockId: $got.lock.lockId }, expect: { released: true } }
  plants:
    - { on: AcquireLock, set: { lock.lockId: another } }

- name: import-refused
  shows: an import that is refused, or whose source is cut off, starts no job
  steps:
    - do: importTree
      with: { header: { path: copy, requestId: r }, content: { text: no archive } }
      error: { reason: ARGUMENT_INVALID, outcome: NOT_COMMITTED, requestId: r }
    - { do: write, with: { path: t/a, content: { text: one } } }
    - { fault: { on: ExportTree, drop: trailer } }
    - { do: importTree, with: { export: { path: t }, header: { path: copy } }, error: { code: DATA_LOSS } }
    - { do: stat, with: { path: copy }, error: { reason: PATH_NOT_FOUND } }
  plants:
    - { on: ImportTree, restate: { reason: INTERNAL } }
