# One address, as that of a balancer before several replicas.
- name: one-address-refused
  shows: after UNAVAILABLE the client connects anew
  steps:
    - { fault: { on: WriteFile, times: 1, refuse: { code: UNAVAILABLE, reason: LOCK_UNAVAILABLE } } }
    - { do: write, with: { path: a, content: { text: x } } }
    - { connectionsAtLeast: 2 }
  plants:
    - { on: WriteFile, refuse: { code: INTERNAL } }

- name: one-address-silent
  shows: calls leave a silent connection when a new one answers
  steps:
    - { do: watch, with: { path: a, handle: w } }
    - { stall: a }
    - { do: write, with: { path: a, content: { text: x }, deadlineMs: 15000 } }
    - { do: watchNext, with: { handle: w, changes: 1 } }
  plants:
    - { on: WriteFile, refuse: { code: INTERNAL } }

- name: one-address-frozen
  shows: a single replica that pauses costs no call
  settings: { retry: { attemptsMax: 1 } }
  steps:
    - { do: write, with: { path: a, content: { text: x } } }
    - { freeze: a }
    - { do: append, with: { path: a, content: { text: y } }, later: true, as: slow }
    - { do: sleep, with: { ms: 6500 } }
    - { thaw: a }
    - { join: slow }
  plants:
    - { on: AppendFile, lose: { code: UNAVAILABLE } }

- name: one-address-slow
  shows: a slow call at a single replica is not silence
  settings: { retry: { attemptsMax: 1 } }
  steps:
    - { fault: { on: WriteFile, delayMs: 6500 } }
    - { do: write, with: { path: a, content: { text: x } } }
  plants:
    - { on: WriteFile, lose: { code: UNAVAILABLE } }
