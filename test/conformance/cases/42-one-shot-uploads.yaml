# Uploads from a source that can be read only once.
- name: one-shot-resumes
  shows: a stream goes on after a broken connection
  steps:
    - { fault: { on: UploadFile, times: 1, breakAfterBytes: 1000000 } }
    - do: upload
      with: { path: a, content: { fill: { size: 3000000, seed: 1 } }, source: stream, declare: false }
      expect: { result: { revision: { revision: 1, sha256: { $sha256: { fill: { size: 3000000, seed: 1 } } } } } }
    - { wire: { on: UploadFile, callsAtLeast: 2 } }
  plants:
    - { on: UploadFile, breakAfterBytes: 100000000 }

- name: one-shot-large
  shows: a stream goes on at the next replica after the client has forgotten its beginning
  addresses: [a, b]
  steps:
    - { fault: { on: UploadFile, times: 1, breakAfterBytes: 20000000 } }
    - do: upload
      with: { path: a, content: { fill: { size: 24000000, seed: 2 } }, source: stream, declare: false }
      expect: { result: { revision: { revision: 1, sha256: { $sha256: { fill: { size: 24000000, seed: 2 } } } } } }
  plants:
    - { on: UploadFile, set: { result.revision.revision: "2" } }

- name: one-shot-unconfirmed
  shows: a stream that is larger than the window needs no confirmation
  steps:
    - { fault: { on: UploadFile, restate: { metadata: { upload_durable_offset: "" } } } }
    - do: upload
      with: { path: a, content: { fill: { size: 18000000, seed: 2 } }, source: stream, declare: false }
      expect: { result: { file: { sizeBytes: 18000000 } } }
  plants:
    - { on: UploadFile, set: { result.file.sizeBytes: "1" } }

- name: one-shot-forgotten
  shows: a stream fails when the service has lost bytes that the client has forgotten
  steps:
    - { fault: { on: UploadFile, times: 1, breakAfterBytes: 18000000 } }
    - fault:
        on: UploadFile
        skip: 1
        refuse: { code: INVALID_ARGUMENT, reason: ARGUMENT_INVALID, metadata: { upload_offset: "0" } }
    - do: upload
      with: { path: a, content: { fill: { size: 60000000, seed: 2 } }, source: stream, declare: false }
      error: { code: UNAVAILABLE, outcome: NOT_COMMITTED, requestId: { $any: true } }
    - { file: { path: a, text: null } }
  plants:
    - { on: UploadFile, refuse: { code: INTERNAL } }

- name: one-shot-lost-reply
  shows: a stream whose answer was lost is not committed twice
  steps:
    - { fault: { on: UploadFile, times: 1, lose: { code: UNAVAILABLE } } }
    - do: upload
      with: { path: a, content: { fill: { size: 20000, seed: 9 } }, source: stream, declare: false }
      expect: { result: { replayed: true, revision: { revision: 1 } } }
  plants:
    - { on: UploadFile, set: { result.replayed: false } }

- name: one-shot-slow
  shows: the bytes of a slow source are sent without waiting for a full chunk
  steps:
    - do: upload
      with:
        {
          path: a,
          content: { fill: { size: 3500, seed: 1 } },
          source: stream,
          declare: false,
          pieceBytes: 100,
          pauseMs: 100,
        }
      expect: { result: { revision: { sha256: { $sha256: { fill: { size: 3500, seed: 1 } } } } } }
    - { wire: { on: UploadFile, calls: 1, messagesAtLeast: 5 } }
  plants:
    - { on: UploadFile, times: 1, refuse: { code: UNAVAILABLE } }

- name: one-shot-pending-read
  shows: a failover while the source pauses loses no piece
  addresses: [a, b]
  steps:
    - do: upload
      with: { path: a, content: { text: one two six }, source: stream, declare: false, pieceBytes: 4, pauseMs: 1000 }
      later: true
      as: sent
    - { until: { on: UploadFile, calls: 1 } }
    - { leave: a }
    - { join: sent }
    - { file: { path: a, text: one two six } }
  plants:
    - { on: UploadFile, lose: { code: INTERNAL } }
