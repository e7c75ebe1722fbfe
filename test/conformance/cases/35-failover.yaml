- name: failover-refused
  shows: a repeat goes to the next replica at once, and the client stays there
  addresses: [a, b]
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    - { fault: { on: AppendFile, refuse: { code: UNAVAILABLE, reason: INDEX_UNAVAILABLE, retryAfterMs: 60000 } } }
    - { do: append, with: { path: a, content: { text: two } } }
    - { behave: a }
    - { do: append, with: { path: a, content: { text: three } } }
    - { wire: { on: AppendFile, at: b, calls: 2 } }
    - { file: { path: a, text: onetwothree } }
  plants:
    - { on: AppendFile, refuse: { code: UNAVAILABLE } }

- name: failover-returns
  shows: a client returns to a replica that it has left, when the other one fails
  addresses: [nobody, a, b]
  steps:
    - { fault: { on: WriteFile, times: 1, refuse: { code: UNAVAILABLE, reason: REPLICA_DRAINING } } }
    - { do: write, with: { path: a, content: { text: one } } }
    - { fault: { on: WriteFile, refuse: { code: UNAVAILABLE, reason: REPLICA_DRAINING } }, at: b }
    - { do: write, with: { path: a, content: { text: two } } }
    - { file: { path: a, text: two } }
  plants:
    - { on: WriteFile, skip: 1, refuse: { code: UNAVAILABLE } }

- name: failover-upload
  shows: an upload that a replica refuses goes to the next one
  addresses: [a, b]
  steps:
    - { fault: { on: UploadFile, refuse: { code: UNAVAILABLE, reason: VOLUME_UNAVAILABLE } } }
    - { do: upload, with: { path: big, content: { fill: { size: 600000, seed: 7 } }, source: file } }
    - { do: stat, with: { path: big }, expect: { file: { sizeBytes: 600000 } } }
  plants:
    - { on: UploadFile, refuse: { code: UNAVAILABLE } }

- name: failover-spares-calls
  shows: a slow call at a replica that answers is not silence, and outlasts a failover
  addresses: [a, b]
  steps:
    - { fault: { on: WriteFile, delayMs: 7000 } }
    - { fault: { on: MakeDirectory, refuse: { code: UNAVAILABLE, reason: REPLICA_DRAINING } } }
    - { do: write, with: { path: a, content: { text: x } }, later: true, as: slow }
    - { until: { on: WriteFile, calls: 1 } }
    - { do: makeDirectory, with: { path: d } }
    - { join: slow }
    - { wire: { on: WriteFile, calls: 1 } }
  plants:
    - { on: WriteFile, times: 1, lose: { code: UNAVAILABLE } }

- name: failover-silent
  shows: changes, uploads, watches and renewals leave a silent replica
  addresses: [a, b]
  steps:
    - { do: hold, with: { targets: [{ path: leader }], ttlMs: 15000, handle: h }, as: got }
    - { do: watch, with: { path: a, handle: w } }
    - { freeze: a }
    - {
        do: upload,
        with: { path: big, content: { fill: { size: 6000000, seed: 7 } }, source: file },
        later: true,
        as: sent,
      }
    - { do: write, with: { path: a, content: { text: x }, lockId: $got.lockId } }
    - { join: sent }
    - { do: watchNext, with: { handle: w, changes: 1 } }
    - { until: { on: RenewLock, calls: 1 } }
    - { do: held, with: { handle: h }, expect: { lost: false } }
    - { do: unhold, with: { handle: h }, expect: { released: true } }
    - { do: watchStop, with: { handle: w } }
  plants:
    - { on: WriteFile, refuse: { code: UNAVAILABLE } }

- name: failover-short-deadlines
  shows: a client whose calls end before 5 s leaves a silent replica, too
  addresses: [a, b]
  steps:
    - { do: write, with: { path: a, content: { text: x } } }
    - { freeze: a }
    - { do: stat, with: { path: a, deadlineMs: 1000 }, eventually: true }
    - { wire: { on: StatFile, at: b, callsAtLeast: 1 } }
  plants:
    - { on: WriteFile, refuse: { code: INTERNAL } }

- name: failover-silent-first
  shows: a new client passes over a replica that accepts its connection and says nothing
  addresses: [a, b]
  steps:
    - { freeze: a }
    - { do: update, with: { path: a, suffix: x, deadlineMs: 15000 } }
    - { file: { path: a, text: x } }
  plants:
    - { on: WriteFile, refuse: { code: UNAVAILABLE } }
