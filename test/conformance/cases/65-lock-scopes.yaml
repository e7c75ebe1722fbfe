- name: scope-fences
  shows: a lost lock fences a change of a path that it does not cover
  steps:
    - { do: write, with: { path: report, content: { text: old } }, as: first }
    - { do: write, with: { path: report, content: { text: new } } }
    # The change is refused until the lock is broken, and its holder does not renew meanwhile.
    - { fault: { on: WriteFile, refuse: { code: UNAVAILABLE } } }
    - do: within
      with:
        targets: [{ path: leader }]
        ttlMs: 60000
        steps:
          - { verb: write, args: { path: report, content: { text: stale } } }
      later: true
      as: block
    - { until: { on: WriteFile, calls: 3 } }
    - { do: listLocks, client: other, with: { path: leader, clientLocksOnly: true }, as: found }
    - { do: breakLock, client: other, with: { lockId: $found.locks.0.lock.lockId, reason: a test } }
    - { behave: a }
    - { join: block, error: { reason: LOCK_LOST, outcome: NOT_COMMITTED } }
    - { file: { path: report, text: new } }
  settings: { retry: { attemptsMax: 1000, backoffMsMin: 20, backoffMsMax: 100 } }
  plants:
    - { on: BreakLock, refuse: { code: PERMISSION_DENIED } }

- name: scope-fences-shared
  shows: a lost shared lock fences an upload
  steps:
    - { do: write, with: { path: report, content: { text: old } }, as: first }
    - { do: write, with: { path: report, content: { text: new } } }
    # The change is refused until the lock is broken, and its holder does not renew meanwhile.
    - { fault: { on: UploadFile, refuse: { code: UNAVAILABLE } } }
    - do: within
      with:
        targets: [{ path: leader, shared: true }]
        ttlMs: 60000
        steps:
          - { verb: upload, args: { path: report, content: { text: stale }, source: bytes } }
      later: true
      as: block
    - { until: { on: UploadFile, calls: 1 } }
    - { do: listLocks, client: other, with: { path: leader, clientLocksOnly: true }, as: found }
    - { do: breakLock, client: other, with: { lockId: $found.locks.0.lock.lockId, reason: a test } }
    - { behave: a }
    - { join: block, error: { reason: LOCK_LOST, outcome: NOT_COMMITTED } }
    - { file: { path: report, text: new } }
  settings: { retry: { attemptsMax: 1000, backoffMsMin: 20, backoffMsMax: 100 } }
  plants:
    - { on: BreakLock, refuse: { code: PERMISSION_DENIED } }

- name: scope-fences-nested
  shows: a lost outer lock fences a change under the inner one
  steps:
    - { do: write, with: { path: report, content: { text: old } }, as: first }
    - { do: write, with: { path: report, content: { text: new } } }
    # The change is refused until the lock is broken, and its holder does not renew meanwhile.
    - { fault: { on: WriteFile, refuse: { code: UNAVAILABLE } } }
    - do: within
      with:
        targets: [{ path: leader }]
        ttlMs: 60000
        steps:
          - verb: within
            args:
              targets: [{ path: report }]
              steps: [{ verb: write, args: { path: report, content: { text: stale } } }]
      later: true
      as: block
    - { until: { on: WriteFile, calls: 3 } }
    - { do: listLocks, client: other, with: { path: leader, clientLocksOnly: true }, as: found }
    - { do: breakLock, client: other, with: { lockId: $found.locks.0.lock.lockId, reason: a test } }
    - { behave: a }
    - { join: block, error: { reason: LOCK_LOST, outcome: NOT_COMMITTED } }
    - { file: { path: report, text: new } }
  settings: { retry: { attemptsMax: 1000, backoffMsMin: 20, backoffMsMax: 100 } }
  plants:
    - { on: BreakLock, refuse: { code: PERMISSION_DENIED } }

- name: scope-fences-job
  shows: a lost lock fences the start of a restore
  steps:
    - { do: write, with: { path: report, content: { text: old } }, as: first }
    - { do: write, with: { path: report, content: { text: new } } }
    # The change is refused until the lock is broken, and its holder does not renew meanwhile.
    - { fault: { on: StartRestore, refuse: { code: UNAVAILABLE } } }
    - do: within
      with:
        targets: [{ path: leader }]
        ttlMs: 60000
        steps:
          - { verb: startRestore, args: { path: report, asOfOperation: $first.result.operationId } }
      later: true
      as: block
    - { until: { on: StartRestore, calls: 1 } }
    - { do: listLocks, client: other, with: { path: leader, clientLocksOnly: true }, as: found }
    - { do: breakLock, client: other, with: { lockId: $found.locks.0.lock.lockId, reason: a test } }
    - { behave: a }
    - { join: block, error: { reason: LOCK_LOST, outcome: NOT_COMMITTED } }
    - { file: { path: report, text: new } }
  settings: { retry: { attemptsMax: 1000, backoffMsMin: 20, backoffMsMax: 100 } }
  plants:
    - { on: BreakLock, refuse: { code: PERMISSION_DENIED } }

- name: scope-deadlock
  shows: locks that are nested in opposite order end with LOCK_DEADLOCK
  steps:
    # Each block waits at the gate until both have their first lock.
    - { do: acquire, with: { targets: [{ path: gate }] }, as: gate }
    - do: within
      client: main
      with:
        targets: [{ path: a }]
        priority: 0
        steps:
          - { verb: update, args: { path: gate, suffix: x } }
          - { verb: within, args: { targets: [{ path: b }], steps: [] } }
      later: true
      as: main
    - do: within
      client: other
      with:
        targets: [{ path: b }]
        priority: 10
        steps:
          - { verb: update, args: { path: gate, suffix: x } }
          - { verb: within, args: { targets: [{ path: a }], steps: [] } }
      later: true
      as: other
    - { until: { on: WriteFile, calls: 2 } }
    - { do: release, with: { lockId: $gate.lock.lockId } }
    - { join: main, error: { reason: LOCK_DEADLOCK } }
    - { join: other }
  plants:
    - { on: AcquireLock, restate: { reason: LOCK_TIMEOUT } }

- name: scope-deadlock-write
  shows: crosswise writes within two locks end with LOCK_DEADLOCK
  steps:
    # Each block waits at the gate until both have their first lock.
    - { do: acquire, with: { targets: [{ path: gate }] }, as: gate }
    - do: within
      client: main
      with:
        targets: [{ path: a }]
        priority: 0
        steps:
          - { verb: update, args: { path: gate, suffix: x } }
          - { verb: write, args: { path: b, content: { text: x } } }
      later: true
      as: main
    - do: within
      client: other
      with:
        targets: [{ path: b }]
        priority: 10
        steps:
          - { verb: update, args: { path: gate, suffix: x } }
          - { verb: write, args: { path: a, content: { text: x } } }
      later: true
      as: other
    - { until: { on: WriteFile, calls: 2 } }
    - { do: release, with: { lockId: $gate.lock.lockId } }
    - { join: main, error: { reason: LOCK_DEADLOCK } }
    - { join: other }
  plants:
    - { on: WriteFile, restate: { reason: LOCK_TIMEOUT } }

- name: scope-expires
  shows: a lock that could not be renewed is LOCK_LOST
  steps:
    # The first renewal passes, because it is part of the acquisition if the lock's answer is late. Otherwise it is sent
    # within the first term, so the lock ends after 4 s at the latest.
    - { fault: { on: RenewLock, skip: 1, refuse: { code: UNAVAILABLE } } }
    - do: within
      with: { targets: [{ path: a }], ttlMs: 2000, steps: [{ verb: sleep, args: { ms: 4500 } }] }
      error: { code: ABORTED, reason: LOCK_LOST }
  plants:
    - { on: AcquireLock, refuse: { code: INTERNAL } }

- name: lock-default-owner
  shows: the holder of a lock is named by program, host and pid
  steps:
    - {
        do: acquire,
        with: { targets: [{ path: a }] },
        expect: { lock: { owner: { name: { $matches: '^[^/]+@.+:\d+$' } } } },
      }
  plants:
    - { on: AcquireLock, set: { lock.owner: {} } }

- name: lock-token
  shows: the token of a held lock is that of its exclusive paths
  steps:
    - { fault: { on: AcquireLock, set: { lock.targets.1.fencingToken: "77" } } }
    - { do: hold, with: { targets: [{ path: a, shared: true }, { path: b }], handle: h }, expect: { fencingToken: 77 } }
    - { do: unhold, with: { handle: h } }
  plants:
    - { on: AcquireLock, set: { lock.targets.1.fencingToken: "5" } }
