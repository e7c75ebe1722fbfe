- name: run-restore
  shows: a restore waits for its end and reports progress
  steps:
    - { do: write, with: { path: t/a, content: { text: good } }, as: good }
    - { do: write, with: { path: t/a, content: { text: bad } }, as: bad }
    - do: runRestore
      with: { path: t, tree: true, asOfOperation: $good.result.operationId }
      expect:
        restore: { progress: { filesRestored: 1 } }
        progress: { $has: [{ filesProcessed: 1, bytesProcessed: 4 }] }
      as: job
    - { file: { path: t/a, text: good } }
    - do: waitForRestore
      with: { restoreId: $job.restore.restoreId }
      expect: { restore: { progress: { complete: true } } }
  plants:
    - { on: WatchRestore, drop: progress }

- name: run-incomplete
  shows: an undo that leaves a file alone and a restore that selects nothing raise the service's error
  steps:
    - { do: write, with: { path: t/a, content: { text: good } }, as: good }
    - { do: write, with: { path: t/a, content: { text: bad } }, as: bad }
    - { do: append, with: { path: t/a, content: { text: "!" } } }
    - do: runUndo
      with: { path: t, operationId: $bad.result.operationId }
      error:
        code: FAILED_PRECONDITION
        reason: JOB_INCOMPLETE
        outcome: { $absent: true }
        metadata: { cause: paths_left, job_id: { $any: true } }
        message: { $matches: 1 file was left alone }
    - { file: { path: t/a, text: bad! } }
    - do: runRestore
      with: { path: t, tree: true, asOfOperation: $good.result.operationId, include: [none] }
      error: { reason: JOB_INCOMPLETE, metadata: { cause: nothing_selected } }
  plants:
    - { on: GetRestore, set: { restore.progress.complete: true, restore.progress.incompleteError: null } }

- name: run-within-lock
  shows: an undo and a restore that are awaited in a lock's block act under that lock
  steps:
    - { do: write, with: { path: t/a, content: { text: good } }, as: good }
    - { do: write, with: { path: t/a, content: { text: bad } }, as: bad }
    - do: within
      with:
        targets: [{ path: t, subtree: true }]
        ttlMs: 60000
        steps:
          - { verb: runUndo, args: { path: t, operationId: $bad.result.operationId } }
          - { verb: write, args: { path: t/a, content: { text: worse } } }
          - { verb: runRestore, args: { path: t, tree: true, asOfOperation: $good.result.operationId } }
    - { file: { path: t/a, text: good } }
  plants:
    - { on: StartRestore, refuse: { code: PERMISSION_DENIED } }

- name: run-without-end
  shows: a wait that fails names its job, and leaves the outcome open
  steps:
    - { do: write, with: { path: t/a, content: { text: good } }, as: good }
    - { do: write, with: { path: t/a, content: { text: bad } }, as: bad }
    - { fault: { on: WatchRestore, refuse: { code: PERMISSION_DENIED } } }
    - do: runRestore
      with: { path: t, tree: true, asOfOperation: $good.result.operationId }
      error: { code: PERMISSION_DENIED, outcome: UNKNOWN, metadata: { job_id: { $any: true } } }
  plants:
    - { on: StartRestore, refuse: { code: PERMISSION_DENIED } }
