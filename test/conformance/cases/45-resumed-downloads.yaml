# Downloads whose stream breaks. The header is the first message, so two messages bring one chunk.
- name: download-resumes
  shows: a download goes on behind the last byte that came, as often as it makes progress
  settings: { retry: { attemptsMax: 2, backoffMsMin: 10 } }
  steps:
    - { do: write, with: { path: a, content: { fill: { size: 1500000, seed: 3 } } } }
    - { fault: { on: ReadFile, failAfterMessages: 2 } }
    - {
        do: download,
        with: { path: a },
        expect: { content: { sha256: { $sha256: { fill: { size: 1500000, seed: 3 } } } } },
      }
    - { wire: { on: ReadFile, callsAtLeast: 3, goesOnFrom: 1000000 } }
  plants:
    - { on: ReadFile, skip: 1, set: { chunk.offset: "0" } }

- name: download-part-resumes
  shows: a part of a file does not grow when its stream breaks before the trailer
  steps:
    - { do: write, with: { path: a, content: { text: "0123456789" } } }
    - { fault: { on: ReadFile, times: 1, failAfterMessages: 2 } }
    - { do: download, with: { path: a, offset: 2, limit: 3 }, expect: { content: { text: "234" } } }
    - { wire: { on: ReadFile, calls: 2 } }
  plants:
    - { on: ReadFile, skip: 1, drop: trailer }

- name: download-fails-over
  shows: a download goes on at the next replica when its own is gone
  addresses: [a, b]
  settings: { retry: { attemptsMax: 1000, backoffMsMin: 20, backoffMsMax: 100 } }
  steps:
    - { do: write, with: { path: a, content: { fill: { size: 1500000, seed: 3 } } } }
    - { fault: { on: ReadFile, times: 1, failAfterMessages: 2 } }
    - { fault: { on: ReadFile, skip: 1, refuse: { code: UNAVAILABLE } } }
    - { do: download, with: { path: a }, later: true, as: got }
    - { until: { on: ReadFile, calls: 2 } }
    - { leave: a }
    - { join: got, expect: { content: { sha256: { $sha256: { fill: { size: 1500000, seed: 3 } } } } } }
    - { wire: { on: ReadFile, goesOnFrom: 65536 } }
  plants:
    - { on: ReadFile, drop: trailer }

- name: download-resumed-is-compared
  shows: the digest of a download covers the bytes of all its streams
  steps:
    - { do: write, with: { path: a, content: { fill: { size: 1500000, seed: 3 } } } }
    - fault:
        on: ReadFile
        times: 1
        failAfterMessages: 2
        set: { header.file.sha256: "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=" }
    - { do: download, with: { path: a }, error: { code: DATA_LOSS } }
  plants:
    - { on: ReadFile, failAfterMessages: 100 }

- name: download-keeps-revision
  shows: a download goes on with its revision when the file was replaced meanwhile
  settings: { retry: { attemptsMax: 1000, backoffMsMin: 20, backoffMsMax: 100 } }
  steps:
    - { do: write, with: { path: a, content: { fill: { size: 1500000, seed: 3 } } } }
    - { fault: { on: ReadFile, times: 1, failAfterMessages: 2 } }
    - { fault: { on: ReadFile, skip: 1, refuse: { code: UNAVAILABLE } } }
    - { do: download, with: { path: a }, later: true, as: got }
    - { until: { on: ReadFile, calls: 2 } }
    - { do: write, client: other, with: { path: a, content: { fill: { size: 1500000, seed: 4 } } } }
    - { behave: a }
    - {
        join: got,
        expect: { file: { revision: 1 }, content: { sha256: { $sha256: { fill: { size: 1500000, seed: 3 } } } } },
      }
  plants:
    - { on: ReadFile, set: { header.file.revision: "2" } }

- name: download-outlives-delete
  shows: a download goes on with its revision when the file was deleted meanwhile
  settings: { retry: { attemptsMax: 1000, backoffMsMin: 20, backoffMsMax: 100 } }
  steps:
    - { do: write, with: { path: a, content: { fill: { size: 1500000, seed: 3 } } } }
    - { fault: { on: ReadFile, times: 1, failAfterMessages: 2 } }
    - { fault: { on: ReadFile, skip: 1, refuse: { code: UNAVAILABLE } } }
    - { do: download, with: { path: a }, later: true, as: got }
    - { until: { on: ReadFile, calls: 2 } }
    - { do: remove, client: other, with: { path: a } }
    - { behave: a }
    - { join: got, expect: { content: { sha256: { $sha256: { fill: { size: 1500000, seed: 3 } } } } } }
  plants:
    - { on: ReadFile, set: { header.file.revision: "0" } }

- name: download-changed-outside
  shows: a download fails when another program has changed a file that is no revision
  settings: { retry: { attemptsMax: 1000, backoffMsMin: 20, backoffMsMax: 100 } }
  steps:
    - { outside: { path: a, text: first } }
    - { fault: { on: ReadFile, times: 1, failAfterMessages: 2 } }
    - { fault: { on: ReadFile, skip: 1, refuse: { code: UNAVAILABLE } } }
    - { do: download, with: { path: a }, later: true, as: got }
    - { until: { on: ReadFile, calls: 2 } }
    - { outside: { path: a, text: the second } }
    - { behave: a }
    - { join: got, error: { code: ABORTED, message: { $matches: changed by another program } } }
  plants:
    - { on: ReadFile, set: { header.file.revision: "1" } }

- name: download-reset
  shows: a stream that a proxy resets counts as a broken connection
  steps:
    - { do: write, with: { path: a, content: { fill: { size: 1500000, seed: 3 } } } }
    - { fault: { on: ReadFile, times: 1, failAfterMessages: 2, reset: true } }
    - {
        do: download,
        with: { path: a },
        expect: { content: { sha256: { $sha256: { fill: { size: 1500000, seed: 3 } } } } },
      }
    - { wire: { on: ReadFile, calls: 2 } }
  plants:
    - { on: ReadFile, skip: 1, refuse: { code: INTERNAL } }
