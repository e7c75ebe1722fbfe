# Client locks, which last over several calls.
- name: lock
  shows: only the holder of a lock can write
  steps:
    - do: acquire
      with: { targets: [{ path: a }], ttlMs: 20000, owner: tester, labels: { why: test } }
      as: got
      expect:
        {
          lock:
            {
              lockId: { $any: true },
              targets: [{ target: { path: a, mode: LOCK_MODE_EXCLUSIVE }, fencingToken: { $between: [1, 9.0e+15] } }],
              owner: { $any: true },
              labels: { why: test },
            },
        }
    - {
        do: write,
        client: other,
        with: { path: a, content: { text: theirs }, lockWaitMs: 0 },
        error: { code: ABORTED, reason: LOCK_TIMEOUT, outcome: NOT_COMMITTED, metadata: { holder: { $any: true } } },
      }
    - {
        do: write,
        with: { path: a, content: { text: ours }, lockId: $got.lock.lockId },
        expect: { result: { revision: { revision: 1 } } },
      }
    - { do: release, with: { lockId: $got.lock.lockId }, expect: { released: true } }
    - { do: release, with: { lockId: $got.lock.lockId }, expect: { released: false } }
    - {
        do: write,
        client: other,
        with: { path: a, content: { text: theirs } },
        expect: { result: { revision: { revision: 2 } } },
      }
  plants:
    - { on: ReleaseLock, set: { released: false } }
    - { on: WriteFile, restate: { reason: LOCK_LOST } }

- name: lock-short
  shows: a free lock has its whole term at once, and is not renewed
  steps:
    - do: within
      with: { targets: [{ path: a }], ttlMs: 300000, steps: [{ verb: write, args: { path: a, content: { text: x } } }] }
    - { wire: { on: RenewLock, calls: 0 } }
    - { wire: { on: ReleaseLock, calls: 1 } }
  plants:
    - { on: AcquireLock, set: { lock.remaining: "3s" } }

- name: lock-several
  shows: several paths and a tree are locked together, and shared locks have several holders
  steps:
    - {
        do: acquire,
        with: { targets: [{ path: b }, { path: a, subtree: true }], ttlMs: 20000 },
        as: got,
        expect:
          {
            lock:
              {
                targets:
                  [{ target: { path: a, scope: LOCK_SCOPE_SUBTREE } }, { target: { path: b, scope: LOCK_SCOPE_PATH } }],
              },
          },
      }
    - {
        do: write,
        client: other,
        with: { path: a/deep/x, content: { text: x }, lockWaitMs: 0 },
        error: { reason: LOCK_TIMEOUT },
      }
    - { do: release, with: { lockId: $got.lock.lockId } }
    - {
        do: acquire,
        with: { targets: [{ path: b, shared: true }], ttlMs: 20000 },
        as: one,
        expect: { lock: { targets: [{ target: { mode: LOCK_MODE_SHARED }, fencingToken: 0 }] } },
      }
    - {
        do: acquire,
        client: other,
        with: { targets: [{ path: b, shared: true }], ttlMs: 20000, lockWaitMs: 0 },
        as: two,
      }
    - { do: release, with: { lockId: $one.lock.lockId } }
    - { do: release, client: other, with: { lockId: $two.lock.lockId } }
  plants:
    - { on: AcquireLock, set: { lock.targets.0.target.scope: LOCK_SCOPE_PATH } }

- name: lock-waits
  shows: a waiting caller gets the lock when it is free
  steps:
    - { do: acquire, with: { targets: [{ path: a }], ttlMs: 20000 }, as: first }
    - {
        do: acquire,
        client: other,
        with: { targets: [{ path: a }], ttlMs: 20000, lockWaitMs: 15000 },
        as: second,
        later: true,
      }
    - { do: leader, with: { path: a }, expect: { lock: { waiters: 1 } }, eventually: true }
    - { do: release, with: { lockId: $first.lock.lockId } }
    - { join: second, expect: { lock: { targets: [{ fencingToken: { $between: [2, 9.0e+15] } }] } } }
    - { do: release, client: other, with: { lockId: $second.lock.lockId }, expect: { released: true } }
  plants:
    # A library returns a lock for which it has waited as its first renewal describes it.
    - { on: RenewLock, set: { lock.targets.0.fencingToken: "1" } }
    - { on: ReleaseLock, set: { released: false } }

- name: lock-lost
  shows: a lock that has ended is reported as lost
  steps:
    - { do: acquire, with: { targets: [{ path: a }], ttlMs: 20000 }, as: got }
    - {
        do: renew,
        with: { lockId: $got.lock.lockId, ttlMs: 25000 },
        expect: { lock: { lockId: $got.lock.lockId, remaining: { $matches: "^2[45]" } } },
      }
    - { do: breakLock, client: other, with: { lockId: $got.lock.lockId, reason: "a test" } }
    - { do: renew, with: { lockId: $got.lock.lockId }, error: { code: ABORTED, reason: LOCK_LOST } }
    - {
        do: write,
        with: { path: a, content: { text: x }, lockId: $got.lock.lockId },
        error: { code: ABORTED, reason: LOCK_LOST, outcome: NOT_COMMITTED },
      }
    - { file: { path: a, text: null } }
  plants:
    - { on: RenewLock, restate: { reason: LOCK_FENCED } }
    - { on: RenewLock, set: { lock.remaining: "3s" } }

- name: lock-held
  shows: a held lock is renewed
  steps:
    - {
        do: hold,
        with: { targets: [{ path: a }], ttlMs: 2000, handle: h },
        as: got,
        expect: { lockId: { $any: true }, fencingToken: { $between: [1, 9.0e+15] } },
      }
    # Six renewals, 2/3 s apart, are twice the time to live of 2 s.
    - { until: { on: RenewLock, calls: 6 } }
    - { do: held, with: { handle: h }, expect: { lost: false } }
    - { do: write, with: { path: a, content: { text: x }, lockId: $got.lockId } }
    - { do: unhold, with: { handle: h }, expect: { released: true } }
    - { do: write, client: other, with: { path: a, content: { text: y }, lockWaitMs: 0 } }
  plants:
    - { on: RenewLock, skip: 1, refuse: { code: ABORTED, reason: LOCK_LOST } }

- name: lock-taken
  shows: the holder of a broken lock is notified
  steps:
    - { do: hold, with: { targets: [{ path: a }], ttlMs: 1500, handle: h }, as: got }
    - { do: breakLock, client: other, with: { lockId: $got.lockId, reason: "a test" } }
    - { until: { on: RenewLock, calls: 1 } }
    - { do: renew, with: { lockId: $got.lockId }, error: { reason: LOCK_LOST } }
    - { do: held, with: { handle: h }, expect: { lost: true }, eventually: true }
  plants:
    - { on: BreakLock, refuse: { code: PERMISSION_DENIED, reason: PERMISSION_DENIED } }
    - { on: RenewLock, restate: { reason: LOCK_FENCED } }

- name: lock-list
  shows: the list of locks has their holders
  steps:
    - {
        do: acquire,
        with: { targets: [{ path: tree, subtree: true }], ttlMs: 20000, owner: lister, session: s1 },
        as: got,
      }
    - {
        do: listLocks,
        client: other,
        with: { path: tree, clientLocksOnly: true },
        expect: { locks: [{ lock: { lockId: $got.lock.lockId, clientLock: true, owner: { name: lister } } }] },
      }
    - { do: release, with: { lockId: $got.lock.lockId } }
    - { do: listLocks, client: other, with: { path: tree, clientLocksOnly: true }, expect: { locks: [] } }
  plants:
    - { on: ListLocks, set: { locks.0.lock.owner: {} } }
