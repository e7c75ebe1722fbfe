# Several files as one state, and one state after another.
- name: state-files
  shows: named paths are read together, and a missing one is a result
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    - { do: write, with: { path: big, content: { fill: { size: 2500000, seed: 1 } } } }
    - { do: write, with: { path: empty, content: { text: "" } } }
    - do: readFiles
      with: { paths: [big, none, a, empty] }
      expect:
        found:
          - { path: a, file: { revision: 1 }, content: { text: one } }
          - { path: big, content: { sha256: { $sha256: { fill: { size: 2500000, seed: 1 } } } } }
          - { path: empty, content: { sizeBytes: 0 } }
        missing: [none]
        resumeToken: { $any: true }
    - { wire: { on: ReadFiles, calls: 1 } }
  plants:
    - { on: ReadFiles, set: { trailer.resumeToken: "" } }

- name: state-spelling
  shows: an entry is found under the name that was asked for
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    - { fault: { on: ReadFiles, set: { entries.0.path: another, entries.0.file.path: another } } }
    - { do: readFiles, with: { paths: [a] }, expect: { found: [{ path: a, content: { text: one } }] } }
  plants:
    - { on: ReadFiles, set: { entries: [] } }

- name: state-tree
  shows: a tree is read with or without contents
  steps:
    - { do: readTree, with: { path: t }, expect: { found: { $absent: true } } }
    - { do: write, with: { path: t/a, content: { text: one } } }
    - { do: write, with: { path: t/d/b, content: { text: two } } }
    - do: readTree
      with: { path: t }
      expect: { found: { $has: [{ path: t/a, content: { text: one } }, { path: t/d/b, content: { text: two } }] } }
    - do: readTree
      with: { path: t/d, withoutContents: true }
      expect: { found: [{ path: t/d/b, file: { sizeBytes: 3 }, content: { sizeBytes: 0 } }] }
  plants:
    - { on: ReadFiles, set: { entries: [] } }

- name: state-damaged
  shows: a damaged or cut state is an error, and a broken read begins again
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    - { fault: { on: ReadFiles, times: 1, set: { entries.0.data: dHdv } } }
    - { do: readFiles, with: { paths: [a] }, error: { code: DATA_LOSS } }
    - { fault: { on: ReadFiles, times: 1, set: { entries.0.file.sizeBytes: "4" } } }
    - { do: readFiles, with: { paths: [a] }, error: { code: DATA_LOSS } }
    - { fault: { on: ReadFiles, times: 1, set: { trailer: null } } }
    - { do: readFiles, with: { paths: [a] }, error: { code: DATA_LOSS } }
    - { fault: { on: ReadFiles, times: 1, lose: { code: UNAVAILABLE } } }
    - { do: readFiles, with: { paths: [a] }, expect: { found: [{ content: { text: one } }] } }
  plants:
    - { on: ReadFiles, set: {} }

- name: changes-marked
  shows: a change says whether the file is gone, and whether its operation ends
  steps:
    - { do: readTree, with: { path: t }, as: state }
    - do: transaction
      with:
        steps:
          - { action: write, path: t/a, content: { text: x } }
          - { action: write, path: t/b, content: { text: x } }
          - { action: write, path: unwatched, content: { text: x } }
    - { do: remove, with: { path: t/a } }
    - do: changes
      with: { path: t, recursive: true, resumeToken: $state.resumeToken, count: 3 }
      expect:
        changes:
          - { deleted: false, endsOperation: false }
          - { deleted: false, endsOperation: true }
          - { path: t/a, deleted: true, endsOperation: true }
    - { ended: WatchFiles }
  plants:
    - { on: WatchFiles, set: { change.endsOperation: true } }

- name: changes-gap
  shows: a gap has a reason of its own
  steps:
    - { do: readTree, with: { path: t }, as: state }
    - { do: write, with: { path: t/a, content: { text: x } } }
    - { fault: { on: WatchFiles, gaps: true } }
    - {
        do: changes,
        with: { path: t, resumeToken: $state.resumeToken, count: 1 },
        error: { code: DATA_LOSS, reason: WATCH_GAP },
      }
  plants:
    - { on: WatchFiles, gaps: false }

- name: follow-tree
  shows: each state has whole transactions, also across a failover
  addresses: [a, b]
  steps:
    - { do: write, with: { path: t/a, content: { text: kept } } }
    - { do: write, with: { path: t/b, content: { text: old } } }
    - { do: nextState, with: { path: t, handle: f }, expect: { found: [{ path: t/a }, { path: t/b }] } }
    - do: transaction
      with: { steps: [{ action: remove, path: t/b }, { action: write, path: t/c, content: { text: new } }] }
    - do: nextState
      with: { path: t, handle: f }
      expect:
        {
          found: [{ path: t/a, content: { text: kept } }, { path: t/c, content: { text: new } }],
          missing: { $absent: true },
        }
    - { leave: a }
    - { do: write, client: other, with: { path: t/c, content: { text: newer } } }
    - { do: nextState, with: { path: t, handle: f }, expect: { found: [{ path: t/a }, { content: { text: newer } }] } }
  plants:
    # While the log of changes lags, a delta has unchanged files, too. So the flag alone would not always lose a file.
    - { on: ReadFiles, skip: 1, set: { trailer.delta: false, entries: [] } }

- name: follow-tree-pushed
  shows: one call brings all later states
  steps:
    - { do: nextState, with: { path: t, handle: f } }
    - { do: write, with: { path: t/a, content: { text: x } } }
    - { do: nextState, with: { path: t, handle: f }, expect: { found: [{ path: t/a }] } }
    - { do: remove, with: { path: t/a } }
    - { do: nextState, with: { path: t, handle: f }, expect: { found: { $absent: true } } }
    - { wire: { on: ReadFiles, calls: 2 } }
    - { wire: { on: WatchFiles, calls: 0 } }
  plants:
    - { on: ReadFiles, skip: 1, times: 1, refuse: { code: UNAVAILABLE } }

- name: follow-tree-persists
  shows: an outage does not end it
  settings: { retry: { attemptsMax: 2, backoffMsMin: 10, backoffMsMax: 20 } }
  steps:
    - { do: nextState, with: { path: t, handle: f }, expect: { found: { $absent: true } } }
    - { fault: { on: ReadFiles, times: 4, refuse: { code: UNAVAILABLE } } }
    - { do: write, with: { path: t/a, content: { text: x } } }
    - { do: nextState, with: { path: t, handle: f }, expect: { found: [{ path: t/a }] } }
  plants:
    - { on: ReadFiles, refuse: { code: PERMISSION_DENIED } }
