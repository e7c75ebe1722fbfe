# The table "Trouble" of clients/CONTRACT.md.
- name: trouble-call
  shows: by default the attempts of a call are not counted, and a deadline limits those of a read
  settings: { retry: { backoffMsMin: 5, backoffMsMax: 10 } }
  steps:
    - { fault: { on: WriteFile, times: 7, refuse: { code: UNAVAILABLE } } }
    - { do: write, with: { path: a, content: { text: x } } }
    - { wire: { on: WriteFile, calls: 8, requestIds: 1 } }
    - {
        fault:
          { on: ReadFile, times: 1, refuse: { code: UNAVAILABLE, reason: INDEX_UNAVAILABLE, retryAfterMs: 25000 } },
      }
    - { do: read, with: { path: a, deadlineMs: 20000 }, error: { reason: INDEX_UNAVAILABLE } }
  plants:
    - { on: WriteFile, skip: 6, refuse: { code: INTERNAL } }

- name: trouble-watch
  shows: a running watch outlasts a limit and a late token
  settings: { tokens: [one], retry: { backoffMsMin: 5, backoffMsMax: 10 } }
  addresses: [a, b]
  steps:
    - { do: watch, with: { path: a, handle: w } }
    - fault: { on: WatchFiles, times: 1, refuse: { code: RESOURCE_EXHAUSTED, reason: LIMIT_EXCEEDED } }
      at: b
    - fault:
        on: WatchFiles
        skip: 1
        times: 4
        refuse: { code: UNAUTHENTICATED, reason: UNAUTHENTICATED, metadata: { problem: expired } }
      at: b
    - { leave: a }
    - { do: write, with: { path: a, content: { text: x } } }
    - { do: watchNext, with: { handle: w, changes: 1 } }
  plants:
    - { on: WatchFiles, refuse: { code: PERMISSION_DENIED } }

- name: trouble-follow
  shows: a follower waits for the service, fails only for a mistake in its first request, and reports its trouble
  settings: { retry: { attemptsMax: 2, backoffMsMin: 5, backoffMsMax: 10 } }
  steps:
    - { fault: { on: ReadFiles, times: 1, refuse: { code: PERMISSION_DENIED, reason: PERMISSION_DENIED } } }
    - { do: nextState, with: { path: t, handle: e }, error: { reason: PERMISSION_DENIED } }
    - { fault: { on: ReadFiles, times: 3, refuse: { code: UNAVAILABLE, reason: RECOVERY_STATE } } }
    - { do: nextState, with: { path: t, handle: f } }
    - { fault: { on: ReadFiles, times: 2, refuse: { code: INVALID_ARGUMENT, reason: LIMIT_EXCEEDED } } }
    - { do: nextState, with: { path: t, handle: f }, later: true, as: next }
    - do: troubles
      with: { handle: f }
      expect: { troubles: { $matches: "RECOVERY_STATE.* LIMIT_EXCEEDED.* over$" } }
      eventually: true
    - { do: write, with: { path: t/a, content: { text: x } } }
    - { join: next, expect: { found: [{ path: t/a }] } }
  plants:
    - { on: ReadFiles, skip: 1, refuse: { code: INVALID_ARGUMENT } }

- name: trouble-no-stream
  shows: a follower whose stream is refused says so, and still gets changes
  steps:
    - { fault: { on: ReadFiles, onlyFollowing: true, refuse: { code: RESOURCE_EXHAUSTED, reason: LIMIT_EXCEEDED } } }
    - { do: nextState, with: { path: t, handle: f } }
    - { do: write, with: { path: t/a, content: { text: x } } }
    - { do: nextState, with: { path: t, handle: f }, expect: { found: [{ path: t/a }] } }
    - { do: troubles, with: { handle: f }, expect: { troubles: { $matches: LIMIT_EXCEEDED } } }
  plants:
    - { on: ReadFiles, onlyFollowing: true, refuse: { code: RESOURCE_EXHAUSTED, reason: VOLUME_FULL } }

- name: trouble-link
  shows: a link or directory does not pass for an empty file or tree
  steps:
    - { do: write, with: { path: t/a, content: { text: x } } }
    - { do: link, with: { path: l, target: { $base64: elsewhere } } }
    - { do: readFiles, with: { paths: [t/a], textOf: t/a }, expect: { text: x } }
    - { do: readFiles, with: { paths: [t/a], textOf: t/a, withoutContents: true }, error: { reason: PATH_INVALID } }
    - { do: readFiles, with: { paths: [t], textOf: t }, error: { message: { $matches: is a directory } } }
    - { do: readFiles, with: { paths: [l], textOf: l }, error: { message: { $matches: link to elsewhere } } }
    - { do: nextState, with: { path: l, handle: f }, error: { reason: PATH_INVALID, message: { $matches: elsewhere } } }
  plants:
    - { on: ReadFiles, set: { entries.0.file.linkTarget: "" } }

- name: trouble-path
  shows: a state calls a file missing only if its read has shown that
  steps:
    - { do: write, with: { path: t/a, content: { text: x } } }
    - { do: link, with: { path: t/l, target: { $base64: elsewhere } } }
    - { do: readTree, with: { path: t, textOf: t/a }, expect: { text: x } }
    - { do: readTree, with: { path: t, textOf: "t/l2/\u00e9" }, expect: { text: { $absent: true } } }
    - { do: readTree, with: { path: none, textOf: none }, expect: { text: { $absent: true } } }
    - { do: readFiles, with: { paths: [t/b], textOf: t/b }, expect: { text: { $absent: true } } }
    - { do: readFiles, with: { paths: [t/b], textOf: t/a }, error: { message: { $matches: is not among the paths } } }
    - { do: readTree, with: { path: t, textOf: tt/a }, error: { message: { $matches: is outside the tree } } }
    - { do: readTree, with: { path: t, textOf: t/l/a }, error: { message: { $matches: link to elsewhere } } }
    - { do: readTree, with: { path: t, textOf: /t/a }, error: { message: { $matches: is absolute } } }
    - { do: readTree, with: { path: t, textOf: t//a }, error: { reason: PATH_INVALID } }
    - { do: readTree, with: { path: t, textOf: t/./a }, error: { message: { $matches: component } } }
    - { do: readTree, with: { path: t, textOf: "t/a\n" }, error: { message: { $matches: control character } } }
    - { do: readTree, with: { path: t, textOf: "t/e\u0301" }, error: { message: { $matches: NFC } } }
  plants:
    - { on: ReadFiles, refuse: { code: INTERNAL } }

- name: trouble-lead
  shows: a leader stands again when its work finds the service away or its token late, and reports that
  settings: { retry: { attemptsMax: 2, backoffMsMin: 5, backoffMsMax: 10 } }
  steps:
    - { fault: { on: AcquireLock, times: 3, refuse: { code: UNAVAILABLE, reason: RECOVERY_STATE } } }
    - { fault: { on: AppendFile, times: 2, refuse: { code: UNAVAILABLE, reason: LOCK_UNAVAILABLE } } }
    - { fault: { on: AppendFile, skip: 2, times: 1, refuse: { code: UNAUTHENTICATED, reason: UNAUTHENTICATED } } }
    - { do: lead, with: { path: boss, handle: l, target: log, pauseMs: 10, appends: 1 }, expect: { terms: 3 } }
    - do: troubles
      with: { handle: l }
      expect: { troubles: { $matches: "RECOVERY_STATE.* over LOCK_UNAVAILABLE.* over UNAUTHENTICATED.* over$" } }
  plants:
    - { on: AppendFile, refuse: { code: INTERNAL } }

- name: trouble-last-error
  shows: an error of the work reaches the caller during a cancellation
  steps:
    - {
        do: lead,
        with: { path: boss, handle: l, target: log, pauseMs: 600000, lastError: unsaved },
        later: true,
        as: led,
      }
    - { do: stat, with: { path: log }, eventually: true }
    - { do: resign, with: { handle: l } }
    - { join: led, error: { other: { $matches: unsaved } } }
    - { do: leader, with: { path: boss }, expect: { lock: { $absent: true } } }
  plants:
    - { on: ReleaseLock, refuse: { code: INTERNAL } }

- name: trouble-caught-loss
  shows: work that ignores LOCK_LOST is told before the next renewal, and the handler gets its own error after that
  steps:
    - do: lead
      with: { path: boss, ttlMs: 600000, handle: l, target: log, pauseMs: 200, ignoresErrors: true, lastError: unsaved }
      later: true
      as: led
    - { do: stat, with: { path: log }, eventually: true }
    - { do: leader, with: { path: boss }, as: found }
    - { do: breakLock, with: { lockId: $found.lock.lockId, reason: a test } }
    - do: read
      with: { path: log }
      expect: { content: { text: { $matches: '^(\d+\n)\1*(?!\1)\d' } } }
      eventually: true
    - { do: troubles, with: { handle: l }, expect: { troubles: LOCK_LOST+work over } }
    - { do: resign, with: { handle: l } }
    - { join: led, error: { other: { $matches: unsaved } } }
  plants:
    - { on: BreakLock, refuse: { code: PERMISSION_DENIED } }

- name: close-awaits-work
  shows: a leader whose client is closed keeps its lock until its work has ended
  steps:
    - do: lead
      with: { path: boss, owner: first, ttlMs: 120000, handle: l, target: log, pauseMs: 600000, lingers: true }
      later: true
      as: led
    - { do: stat, with: { path: log }, eventually: true }
    - { do: close }
    - { do: leader, client: other, with: { path: boss }, expect: { lock: { owner: { name: first } } } }
    - { do: resign, with: { handle: l } }
    - { join: led }
    - { do: leader, client: other, with: { path: boss }, expect: { lock: { $absent: true } } }
  plants:
    - { on: ReleaseLock, refuse: { code: INTERNAL } }

- name: close-releases-lead
  shows: the successor of a leader whose client is closed need not wait
  steps:
    - { do: lead, with: { path: boss, ttlMs: 120000, handle: l, target: log, pauseMs: 600000 }, later: true, as: led }
    - { do: stat, with: { path: log }, eventually: true }
    - { do: close }
    - { join: led, error: { code: CANCELLED } }
    - { do: leader, client: other, with: { path: boss }, expect: { lock: { $absent: true } } }
  plants:
    - { on: ReleaseLock, refuse: { code: INTERNAL } }

- name: trouble-attempts
  shows: a number of attempts that the caller sets holds for a read, too
  settings: { retry: { attemptsMax: 2, backoffMsMin: 5 } }
  steps:
    - { fault: { on: ReadFile, refuse: { code: UNAVAILABLE, reason: RECOVERY_STATE } } }
    - { do: read, with: { path: a }, error: { reason: RECOVERY_STATE } }
    - { wire: { on: ReadFile, calls: 2 } }
  plants:
    - { on: ReadFile, refuse: { code: INTERNAL } }
