# Waiting for a lock, for an update's turn, and for the lead.
- name: wait-persists
  shows: a lock wait outlasts more failures than other calls do
  settings: { retry: { attemptsMax: 5, backoffMsMin: 10, backoffMsMax: 20 } }
  steps:
    - { fault: { on: AcquireLock, times: 7, refuse: { code: UNAVAILABLE, reason: REPLICA_DRAINING } } }
    - { do: acquire, with: { targets: [{ path: a }], lockWaitMs: 20000 } }
    - { wire: { on: AcquireLock, calls: 8, requestIds: 1 } }
  plants:
    - { on: AcquireLock, skip: 6, refuse: { code: INTERNAL } }

- name: wait-times-out
  shows: a lock wait ends with LOCK_TIMEOUT, also across a failover
  addresses: [a, b]
  settings: { deadlineMs: 4000 }
  steps:
    - { do: acquire, client: other, with: { targets: [{ path: a }] } }
    - { do: acquire, with: { targets: [{ path: a }] }, later: true, as: waiting }
    - { until: { on: AcquireLock, calls: 2 } }
    - { leave: a }
    - { join: waiting, error: { reason: LOCK_TIMEOUT } }
  plants:
    - { on: AcquireLock, restate: { reason: LOCK_LOST } }

- name: wait-cancelled
  shows: a lock whose answer came too late for a cancelled caller is released by its request id
  steps:
    - { fault: { on: AcquireLock, answerDelayMs: 5000 } }
    - { do: acquire, with: { targets: [{ path: a }], ttlMs: 60000, cancelAfterMs: 1000 }, error: { code: CANCELLED } }
    - { do: write, client: other, with: { path: a, content: { text: x }, lockWaitMs: 10000 } }
  plants:
    - { on: ReleaseLock, refuse: { code: INTERNAL } }

- name: wait-unanswered
  shows: so is one whose answer came after the deadline
  steps:
    - { fault: { on: AcquireLock, answerDelayMs: 5000 } }
    - do: acquire
      with: { targets: [{ path: a }], ttlMs: 60000, deadlineMs: 1000 }
      error: { code: DEADLINE_EXCEEDED }
    - { do: write, client: other, with: { path: a, content: { text: x }, lockWaitMs: 10000 } }
  plants:
    - { on: ReleaseLock, refuse: { code: INTERNAL } }

- name: wait-cancelled-own-id
  shows: with the caller's own request id, such a lock is not released, and ends within seconds
  steps:
    - { fault: { on: AcquireLock, answerDelayMs: 5000 } }
    - do: acquire
      with: { targets: [{ path: a }], ttlMs: 60000, requestId: mine, cancelAfterMs: 1000 }
      error: { code: CANCELLED }
    - { do: write, client: other, with: { path: a, content: { text: x }, lockWaitMs: 10000 } }
    - { wire: { on: ReleaseLock, calls: 0 } }
  plants:
    - { on: AcquireLock, answerDelayMs: 0 }

- name: wait-answered-late
  shows: a lock whose answer took more than a tenth of its term is renewed at once
  steps:
    - { fault: { on: AcquireLock, answerDelayMs: 2500 } }
    - { do: acquire, with: { targets: [{ path: a }], ttlMs: 20000 } }
    - { wire: { on: RenewLock, calls: 1 } }
  plants:
    - { on: AcquireLock, answerDelayMs: 0 }

- name: wait-first-term-missed
  shows: a lock that ends before its first renewal is acquired again
  steps:
    - { fault: { on: AcquireLock, times: 1, answerDelayMs: 3500 } }
    - {
        do: acquire,
        with: { targets: [{ path: a }], ttlMs: 60000, requestId: mine },
        expect: { lock: { remaining: { $matches: "^(5\\d|60)" } } },
      }
    - { wire: { on: AcquireLock, calls: 2 } }
  plants:
    - { on: AcquireLock, answerDelayMs: 0 }

- name: turn-queue
  shows: updates of one client do not collide
  steps:
    - { do: write, with: { path: a, content: { text: "" } } }
    - { fault: { on: WriteFile, delayMs: 100 } }
    - { do: update, with: { path: a, suffix: x, attempts: 1 }, later: true, as: one }
    - { do: update, with: { path: a, suffix: x, attempts: 1 }, later: true, as: two }
    - { do: update, with: { path: a, suffix: x, attempts: 1 } }
    - { join: one }
    - { join: two }
    - { file: { path: a, text: xxx } }
    - { wire: { on: AcquireLock, calls: 0 } }
  plants:
    - { on: ReadFile, set: { header.file.etag: another } }

- name: turn-lock
  shows: after two conflicts an update takes a lock for one round
  steps:
    - { fault: { on: WriteFile, times: 2, refuse: { code: ABORTED, reason: PRECONDITION_FAILED } } }
    - { do: update, with: { path: a, suffix: x } }
    - { wire: { on: AcquireLock, calls: 1 } }
    - { wire: { on: RenewLock, calls: 0 } }
    - { until: { on: ReleaseLock, calls: 1 } }
    - { file: { path: a, text: x } }
  plants:
    - { on: WriteFile, times: 3, refuse: { code: ABORTED, reason: PRECONDITION_FAILED } }

- name: turn-lock-expired
  shows: the end of an update's own lock is a conflict
  steps:
    - { fault: { on: WriteFile, times: 2, refuse: { code: ABORTED, reason: PRECONDITION_FAILED } } }
    - { fault: { on: AcquireLock, times: 1, answerDelayMs: 2500 } }
    - { do: update, with: { path: a, suffix: x } }
    - { file: { path: a, text: x } }
  plants:
    - { on: WriteFile, skip: 2, refuse: { code: INTERNAL } }

- name: turn-lock-refused
  shows: a caller that may not lock still updates
  steps:
    - { fault: { on: WriteFile, times: 4, refuse: { code: ABORTED, reason: PRECONDITION_FAILED } } }
    - { fault: { on: AcquireLock, refuse: { code: PERMISSION_DENIED, reason: PERMISSION_DENIED } } }
    - { do: update, with: { path: a, suffix: x } }
    - { wire: { on: AcquireLock, calls: 1 } }
    - { file: { path: a, text: x } }
  plants:
    - { on: WriteFile, skip: 4, refuse: { code: INTERNAL } }

- name: turn-within-lock
  shows: the holder's update does not queue behind one that waits for its lock, and takes no second lock
  steps:
    - { fault: { on: WriteFile, skip: 1, times: 2, refuse: { code: ABORTED, reason: PRECONDITION_FAILED } } }
    - do: within
      with:
        targets: [{ path: a }]
        steps: [{ verb: sleep, args: { ms: 1500 } }, { verb: update, args: { path: a, suffix: x } }]
      later: true
      as: holder
    - { do: leader, with: { path: a }, expect: { lock: { lockId: { $any: true } } }, eventually: true }
    - { do: update, with: { path: a, suffix: y } }
    - { join: holder }
    - { file: { path: a, text: xy } }
    - { wire: { on: AcquireLock, calls: 1 } }
  plants:
    - { on: WriteFile, skip: 3, refuse: { code: INTERNAL } }

- name: lead-returns
  shows: a leader waits again after LOCK_TIMEOUT, and gives up the lead when its work returns
  steps:
    - { fault: { on: AcquireLock, times: 2, refuse: { code: ABORTED, reason: LOCK_TIMEOUT } } }
    - { do: lead, with: { path: boss, handle: l, target: log, pauseMs: 10, appends: 2 }, expect: { terms: 1 } }
    - { do: read, with: { path: log }, expect: { content: { text: { $matches: '^(\d+\n)\1$' } } } }
    - { do: leader, with: { path: boss }, expect: { lock: { $absent: true } } }
  plants:
    - { on: ReleaseLock, refuse: { code: INTERNAL } }

- name: lead-fails
  shows: a permanent error of the lock or of the work ends it
  steps:
    - { fault: { on: AcquireLock, times: 1, refuse: { code: PERMISSION_DENIED, reason: PERMISSION_DENIED } } }
    - { do: lead, with: { path: boss, handle: l, target: log, pauseMs: 10 }, error: { code: PERMISSION_DENIED } }
    - { fault: { on: AppendFile, refuse: { code: RESOURCE_EXHAUSTED, reason: LIMIT_EXCEEDED } } }
    - { do: lead, with: { path: boss, handle: m, target: log, pauseMs: 10 }, error: { reason: LIMIT_EXCEEDED } }
    - { do: leader, with: { path: boss }, expect: { lock: { $absent: true } } }
  plants:
    - { on: ReleaseLock, refuse: { code: INTERNAL } }

- name: lead-deposed
  shows: a deposed leader is told, stands again, and follows its successor
  steps:
    - {
        do: lead,
        with: { path: boss, owner: first, ttlMs: 4000, handle: l, target: log, pauseMs: 600000 },
        later: true,
        as: first,
      }
    - { do: stat, with: { path: log }, eventually: true }
    - {
        do: lead,
        client: other,
        with: { path: boss, owner: second, handle: m, target: log, pauseMs: 600000 },
        later: true,
        as: second,
      }
    - { do: leader, with: { path: boss }, as: found, expect: { lock: { waiters: 1 } }, eventually: true }
    - { do: leader, with: { path: boss }, expect: { lock: { owner: { name: first } } } }
    - { do: leader, with: { path: . }, expect: { lock: { $absent: true } } }
    - { do: breakLock, with: { lockId: $found.lock.lockId, reason: a test } }
    - { do: stat, with: { path: log }, expect: { file: { revision: 2 } }, eventually: true }
    - { do: leader, with: { path: boss }, expect: { lock: { owner: { name: second } } } }
    - { do: resign, client: other, with: { handle: m } }
    - { join: second, expect: { terms: 1 } }
    - { do: stat, with: { path: log }, expect: { file: { revision: 3 } }, eventually: true }
    - { do: resign, with: { handle: l } }
    - { join: first, expect: { terms: 2 } }
    - { do: write, with: { path: boss, content: { text: x }, lockWaitMs: 1000 } }
  plants:
    - { on: ListLocks, set: { locks.0.lock.owner: {} } }

- name: lead-fenced
  shows: a leader whose change is fenced stands again
  steps:
    - { do: lead, with: { path: boss, ttlMs: 60000, handle: l, target: log, pauseMs: 200 }, later: true, as: led }
    - { do: stat, with: { path: log }, eventually: true }
    - { do: leader, with: { path: boss }, as: found }
    - { do: breakLock, with: { lockId: $found.lock.lockId, reason: a test } }
    - {
        do: read,
        with: { path: log },
        expect: { content: { text: { $matches: '^(\d+\n)\1*(?!\1)\d' } } },
        eventually: true,
      }
    - { do: resign, with: { handle: l } }
    - { join: led, expect: { terms: 2 } }
  plants:
    - { on: BreakLock, refuse: { code: PERMISSION_DENIED } }

- name: close-ends-calls
  shows: closing a client ends its watches and its waits
  steps:
    - { do: hold, client: other, with: { targets: [{ path: a }], handle: h } }
    - { do: watch, with: { path: a, handle: w } }
    - { do: acquire, with: { targets: [{ path: a }], lockWaitMs: 200000 }, later: true, as: waiting }
    - { do: lead, with: { path: a, handle: l, target: log, pauseMs: 10 }, later: true, as: standby }
    - { until: { on: AcquireLock, calls: 3 } }
    - { do: close }
    - { join: waiting, error: { code: CANCELLED } }
    - { ended: WatchFiles }
    - { ended: AcquireLock }
  plants:
    - { on: AcquireLock, refuse: { code: INTERNAL } }
