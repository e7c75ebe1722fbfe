# Which calls are repeated, and which are not.
- name: repeat-unavailable
  shows: an UNAVAILABLE call is repeated with the same request id
  steps:
    - { fault: { on: WriteFile, times: 2, refuse: { code: UNAVAILABLE, reason: INDEX_UNAVAILABLE } } }
    - {
        do: write,
        with: { path: a, content: { text: x } },
        expect: { result: { revision: { revision: 1 }, replayed: false } },
      }
    - { wire: { on: WriteFile, calls: 3, requestIds: 1 } }
  plants:
    - { on: WriteFile, times: 1, refuse: { code: ABORTED, reason: LOCK_LOST } }

- name: repeat-read
  shows: reads are repeated, too
  steps:
    - { do: write, with: { path: a, content: { text: x } } }
    - { fault: { on: StatFile, times: 1, refuse: { code: UNAVAILABLE } } }
    - { fault: { on: ReadFile, times: 1, refuse: { code: UNAVAILABLE } } }
    - { do: stat, with: { path: a } }
    - { do: read, with: { path: a }, expect: { content: { text: x } } }
    - { wire: { on: StatFile, calls: 2 } }
    - { wire: { on: ReadFile, calls: 2 } }
  plants:
    - { on: StatFile, times: 1, refuse: { code: INTERNAL } }
    - { on: ReadFile, times: 1, refuse: { code: INTERNAL } }

- name: retry-info
  shows: a repeat waits for as long as the server says
  steps:
    - { fault: { on: WriteFile, times: 2, refuse: { code: UNAVAILABLE, reason: LOCK_UNAVAILABLE, retryAfterMs: 700 } } }
    - { do: write, with: { path: a, content: { text: x } } }
    - { wire: { on: WriteFile, calls: 3, pauseMsAtLeast: 690 } }
  plants:
    - { on: WriteFile, times: 2, refuse: { code: UNAVAILABLE, reason: LOCK_UNAVAILABLE } }

- name: retry-info-told
  shows: when the client gives up, the error says when to try again
  settings: { retry: { attemptsMax: 1 } }
  steps:
    - { fault: { on: WriteFile, refuse: { code: UNAVAILABLE, reason: LOCK_UNAVAILABLE, retryAfterMs: 1250 } } }
    - {
        do: write,
        with: { path: a, content: { text: x } },
        error: { code: UNAVAILABLE, reason: LOCK_UNAVAILABLE, retryAfterMs: 1250, outcome: NOT_COMMITTED },
      }
    - { wire: { on: WriteFile, calls: 1 } }
  plants:
    - { on: WriteFile, refuse: { code: UNAVAILABLE, reason: LOCK_UNAVAILABLE, retryAfterMs: 2000 } }

- name: no-repeat
  shows: nothing but UNAVAILABLE is repeated
  steps:
    - { fault: { on: WriteFile, times: 1, refuse: { code: ABORTED, reason: LOCK_FENCED } } }
    - { do: write, with: { path: a, content: { text: x } }, error: { code: ABORTED } }
    - {
        fault:
          { on: WriteFile, times: 1, refuse: { code: RESOURCE_EXHAUSTED, reason: LIMIT_EXCEEDED, retryAfterMs: 10 } },
      }
    - { do: write, with: { path: a, content: { text: x } }, error: { code: RESOURCE_EXHAUSTED, retryAfterMs: 10 } }
    - { wire: { on: WriteFile, calls: 2, requestIds: 2 } }
  plants:
    - { on: WriteFile, times: 1, refuse: { code: UNAVAILABLE } }

- name: gives-up
  shows: after the last attempt the caller gets its error
  settings: { retry: { attemptsMax: 3, backoffMsMin: 10, backoffMsMax: 20 } }
  steps:
    - { fault: { on: WriteFile, refuse: { code: UNAVAILABLE, reason: VOLUME_UNAVAILABLE } } }
    - {
        do: write,
        with: { path: a, content: { text: x } },
        error: { code: UNAVAILABLE, reason: VOLUME_UNAVAILABLE, outcome: NOT_COMMITTED },
      }
    - { wire: { on: WriteFile, calls: 3, requestIds: 1 } }
  plants:
    - { on: WriteFile, skip: 2, refuse: { code: INTERNAL, reason: INTERNAL } }

- name: lost-reply
  shows: a change whose answer was lost is not made twice
  steps:
    - { fault: { on: WriteFile, times: 1, lose: { code: UNAVAILABLE } } }
    - {
        do: write,
        with: { path: a, content: { text: x } },
        expect: { result: { replayed: true, revision: { revision: 1 } } },
      }
    - { do: revisions, with: { path: a }, expect: { revisions: { $length: 1 } } }
    - { wire: { on: WriteFile, calls: 2, requestIds: 1 } }
  plants:
    - { on: WriteFile, set: { result.replayed: false } }

- name: broken-connection
  shows: a broken connection is made again
  steps:
    - { fault: { on: WriteFile, times: 1, breakInsteadOfAnswer: true } }
    - { do: write, with: { path: a, content: { text: x } }, expect: { result: { replayed: true } } }
    - { wire: { on: WriteFile, calls: 2, requestIds: 1 } }
  plants:
    - { on: WriteFile, set: { result.replayed: false } }

- name: outcome-open
  shows: the outcome of a change that may have been made stays unknown until the service answers
  settings: { retry: { attemptsMax: 2 } }
  steps:
    - { fault: { on: WriteFile, times: 1, lose: { code: UNAVAILABLE } } }
    - {
        fault:
          {
            on: WriteFile,
            skip: 1,
            times: 1,
            refuse: { code: UNAVAILABLE, reason: INDEX_UNAVAILABLE, metadata: { outcome: NOT_COMMITTED } },
          },
      }
    - {
        do: write,
        with: { path: a, content: { text: x }, requestId: open-one },
        as: failed,
        error: { code: UNAVAILABLE, outcome: UNKNOWN, requestId: open-one },
      }
    - {
        do: write,
        with: { path: a, content: { text: x }, requestId: $failed.requestId },
        expect: { result: { replayed: true, revision: { revision: 1 } } },
      }
  plants:
    - { on: WriteFile, times: 1, refuse: { code: UNAVAILABLE, reason: INDEX_UNAVAILABLE } }

- name: outcome-settled
  shows: an answer of the service settles the unknown outcome of an earlier attempt
  steps:
    - { do: write, with: { path: a, content: { text: one }, requestId: settles } }
    - { fault: { on: WriteFile, times: 1, lose: { code: UNAVAILABLE } } }
    - {
        do: write,
        with: { path: a, content: { text: two }, requestId: settles },
        error: { reason: REQUEST_ID_REUSED, outcome: NOT_COMMITTED },
      }
    - { wire: { on: WriteFile, calls: 3, requestIds: 1 } }
  plants:
    - { on: WriteFile, restate: { reason: INTERNAL, code: UNAVAILABLE } }

- name: deadline
  shows: a call ends at its deadline, with an unknown outcome
  steps:
    # Connects first: a call that has not left the client may be NOT_COMMITTED.
    - { do: stat, with: { path: a }, error: { code: NOT_FOUND } }
    - { fault: { on: WriteFile, times: 1, delayMs: 3000 } }
    - {
        do: write,
        with: { path: a, content: { text: x }, deadlineMs: 300 },
        error: { code: DEADLINE_EXCEEDED, outcome: UNKNOWN, requestId: { $any: true } },
      }
    - { wire: { on: WriteFile, calls: 1 } }
  plants:
    - { on: WriteFile, delayMs: 0, refuse: { code: INTERNAL } }

- name: deadline-bounds-repeats
  shows: repeats end with the deadline of the call
  steps:
    - { fault: { on: WriteFile, refuse: { code: UNAVAILABLE, reason: INDEX_UNAVAILABLE, retryAfterMs: 20000 } } }
    - {
        do: write,
        with: { path: a, content: { text: x }, deadlineMs: 1000 },
        error: { code: UNAVAILABLE, reason: INDEX_UNAVAILABLE },
      }
    - { wire: { on: WriteFile, calls: 1 } }
  plants:
    - { on: WriteFile, refuse: { code: INTERNAL } }

- name: cancel
  shows: a caller can cancel a call
  steps:
    # Connects first: a call that has not left the client may be NOT_COMMITTED.
    - { do: stat, with: { path: a }, error: { code: NOT_FOUND } }
    - { fault: { on: WriteFile, times: 1, delayMs: 5000 } }
    - {
        do: write,
        with: { path: a, content: { text: x }, cancelAfterMs: 200 },
        error: { code: CANCELLED, outcome: UNKNOWN, requestId: { $any: true } },
      }
    - { do: write, with: { path: a, content: { text: y } }, expect: { result: { file: { sizeBytes: 1 } } } }
  plants:
    - { on: WriteFile, refuse: { code: INTERNAL } }

- name: next-address
  shows: the client uses the next address when no server listens at the first
  addresses: [nobody, b]
  steps:
    - { do: write, with: { path: a, content: { text: x } }, expect: { result: { revision: { revision: 1 } } } }
    - { do: read, with: { path: a }, expect: { content: { text: x } } }
  plants:
    - { on: WriteFile, refuse: { code: INTERNAL } }

- name: replica-leaves
  shows: when a replica is gone, the client uses the next one
  addresses: [a, b]
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    - { leave: a }
    - {
        do: write,
        with: { path: a, content: { text: two }, ifRevision: 1 },
        expect: { result: { revision: { revision: 2 } } },
      }
    - { do: read, with: { path: a }, expect: { content: { text: two } } }
  plants:
    - { on: ReadFile, refuse: { code: INTERNAL } }

- name: trace
  shows: the caller's trace continues in the service
  steps:
    - do: write
      with: { path: a, content: { text: x }, traceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01 }
      expect: { result: { traceId: 0af7651916cd43dd8448eb211c80319c } }
    - { do: read, with: { path: a, traceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01 } }
    - { wire: { on: WriteFile, traceId: 0af7651916cd43dd8448eb211c80319c } }
    - { wire: { on: ReadFile, traceId: 0af7651916cd43dd8448eb211c80319c } }
    - { do: stat, with: { path: a } }
    - { wire: { on: StatFile, traceId: "" } }
  plants:
    - { on: WriteFile, set: { result.traceId: 0af7651916cd43dd8448eb211c80319d } }
