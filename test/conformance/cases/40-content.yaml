# Downloads and uploads of any size.
- name: download-large
  shows: 8 MiB arrive in pieces and complete
  steps:
    - { do: upload, with: { path: big, content: { fill: { size: 8388608, seed: 7 } }, source: bytes } }
    - {
        do: download,
        with: { path: big },
        expect:
          {
            content: { sizeBytes: 8388608, sha256: { $sha256: { fill: { size: 8388608, seed: 7 } } } },
            file: { path: big, revision: 1 },
          },
      }
    - {
        do: download,
        with: { path: big, offset: 1048575, limit: 3000000 },
        expect: { content: { sizeBytes: 3000000 } },
      }
  plants:
    - { on: ReadFile, skip: 1, set: { header.sizeBytes: "3000001" } }
    - { on: ReadFile, set: { header.file.revision: "3" } }

- name: download-slowly
  shows: a slow reader gets the same content
  steps:
    - { do: upload, with: { path: big, content: { fill: { size: 3000000, seed: 3 } }, source: bytes } }
    - {
        do: download,
        with: { path: big, pauseMs: 20 },
        expect: { content: { sizeBytes: 3000000, sha256: { $sha256: { fill: { size: 3000000, seed: 3 } } } } },
      }
  plants:
    - { on: ReadFile, drop: trailer }

- name: download-damaged
  shows: a damaged piece is an error
  steps:
    - { do: write, with: { path: a, content: { text: "the right one" } } }
    - { fault: { on: ReadFile, set: { chunk.data: "dGhlIHdyb25nIG9uZQ==" } } }
    - { do: download, with: { path: a }, error: { code: DATA_LOSS } }
    - { do: read, with: { path: a }, error: { code: DATA_LOSS } }
  plants:
    - { on: ReadFile, set: { chunk.data: "dGhlIHJpZ2h0IG9uZQ==" } }

- name: download-wrong-digest
  shows: the digest of the whole is compared
  steps:
    - { do: write, with: { path: a, content: { text: "the right one" } } }
    - { fault: { on: ReadFile, set: { trailer.sha256: "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=" } } }
    - { do: download, with: { path: a }, error: { code: DATA_LOSS } }
  plants:
    - { on: ReadFile, set: { trailer.sizeBytes: "13" } }

- name: download-cut-short
  shows: truncated content is an error and not a short file
  steps:
    - { do: write, with: { path: a, content: { text: whole } } }
    - { fault: { on: ReadFile, times: 1, drop: trailer } }
    - { do: download, with: { path: a }, error: { code: DATA_LOSS } }
    - { fault: { on: ReadFile, times: 1, drop: chunk } }
    - { do: download, with: { path: a }, error: { code: DATA_LOSS } }
    - { fault: { on: ReadFile, times: 1, repeat: chunk } }
    - { do: download, with: { path: a }, error: { code: DATA_LOSS } }
  plants:
    - { on: ReadFile, drop: nothing }

- name: read-begins-again
  shows: a read into memory begins again when its connection breaks
  steps:
    - { do: write, with: { path: a, content: { fill: { size: 1000000, seed: 2 } } } }
    - { fault: { on: ReadFile, times: 1, breakAfterBytes: 900000 } }
    - {
        do: read,
        with: { path: a },
        expect: { content: { sha256: { $sha256: { fill: { size: 1000000, seed: 2 } } } } },
      }
    - { wire: { on: ReadFile, calls: 2 } }
  plants:
    - { on: ReadFile, skip: 1, refuse: { code: INTERNAL } }

- name: download-left
  shows: a download that is left early does not disturb other calls
  steps:
    - { do: upload, with: { path: big, content: { fill: { size: 6000000, seed: 1 } }, source: bytes } }
    - { do: download, with: { path: big, stopAfterBytes: 300000 } }
    - { do: stat, with: { path: big }, expect: { file: { sizeBytes: 6000000 } } }
  plants:
    - { on: ReadFile, refuse: { code: INTERNAL } }

- name: upload-bytes
  shows: content too large for a message is uploaded, with size and digest
  steps:
    - {
        do: write,
        with: { path: big, content: { fill: { size: 1500000, seed: 2 } }, mode: 384 },
        expect:
          {
            result:
              {
                file: { sizeBytes: 1500000, mode: 384 },
                revision: { sha256: { $sha256: { fill: { size: 1500000, seed: 2 } } } },
              },
          },
      }
    - { wire: { on: WriteFile, calls: 0 } }
    - { wire: { on: UploadFile, calls: 1, requestIds: 1, messagesAtLeast: 7 } }
  plants:
    - { on: UploadFile, set: { result.file.sizeBytes: "1" } }

- name: upload-file
  shows: a file is uploaded from the disk
  steps:
    - {
        do: upload,
        with: { path: big, content: { fill: { size: 5000001, seed: 4 } }, source: file, labels: { from: file } },
        expect:
          {
            result:
              {
                revision:
                  {
                    labels: { from: file },
                    sizeBytes: 5000001,
                    sha256: { $sha256: { fill: { size: 5000001, seed: 4 } } },
                  },
              },
            resumedAt: [],
            sentBytes: 5000001,
          },
      }
  plants:
    - { on: UploadFile, set: { result.revision.labels: {} } }

- name: upload-private-file
  shows: the upload of a private file makes a private file in open parents, unless it names a mode or replaces one
  steps:
    - do: upload
      with: { path: new/a, content: { text: x }, source: file }
      expect: { result: { file: { mode: 384 } } }
    - { do: stat, with: { path: new }, expect: { file: { mode: 493 } } }
    - do: upload
      with: { path: open/b, content: { text: x }, source: file, mode: 420 }
    - do: upload
      with: { path: open/b, content: { text: y }, source: file }
      expect: { result: { file: { mode: 420 } } }
  plants:
    - { on: UploadFile, set: { result.file.mode: 420 } }

- name: upload-stream
  shows: a stream of unknown length is uploaded as it comes, and its digest is compared afterwards
  steps:
    - {
        do: upload,
        with: { path: big, content: { fill: { size: 2500000, seed: 5 } }, source: stream, declare: false },
        expect: { result: { revision: { sha256: { $sha256: { fill: { size: 2500000, seed: 5 } } } } } },
      }
    - {
        do: upload,
        with: { path: empty, content: { text: "" }, source: stream, declare: false },
        expect: { result: { file: { sizeBytes: 0 } } },
      }
  plants:
    - { on: UploadFile, set: { result.revision.sha256: "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=" } }

- name: upload-compared
  shows: a revision with other bytes than were sent is an error
  steps:
    - { fault: { on: UploadFile, set: { result.revision.sha256: "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=" } } }
    - {
        do: upload,
        with: { path: a, content: { fill: { size: 70000, seed: 5 } }, source: stream, declare: false },
        error: { code: DATA_LOSS, outcome: COMMITTED },
      }
  plants:
    - { on: UploadFile, refuse: { code: INTERNAL, reason: INTERNAL } }

- name: upload-wrong-digest
  shows: content without the declared digest changes nothing
  steps:
    - {
        do: upload,
        with:
          {
            path: a,
            content: { text: right },
            sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855,
          },
        error: { code: INVALID_ARGUMENT, reason: CHECKSUM_MISMATCH, outcome: NOT_COMMITTED },
      }
    - {
        do: upload,
        with: { path: a, content: { text: right }, source: file, sizeBytes: 9 },
        error: { code: INVALID_ARGUMENT, outcome: NOT_COMMITTED },
      }
    - { file: { path: a, text: null } }
  plants:
    - { on: UploadFile, restate: { reason: ARGUMENT_INVALID, code: ABORTED } }

- name: upload-resumes
  shows: an upload resumes after a broken connection where the service holds its bytes
  steps:
    - { fault: { on: UploadFile, times: 1, breakAfterBytes: 5000000 } }
    - do: upload
      with: { path: big, content: { fill: { size: 8000000, seed: 6 } }, source: file }
      expect:
        {
          result: { revision: { revision: 1, sha256: { $sha256: { fill: { size: 8000000, seed: 6 } } } } },
          sentBytes: 8000000,
        }
    - { wire: { on: UploadFile, callsAtLeast: 2, requestIds: 1, goesOnFrom: 65536 } }
    - { do: revisions, with: { path: big }, expect: { revisions: { $length: 1 } } }
  plants:
    - { on: UploadFile, skip: 1, refuse: { code: INTERNAL, reason: INTERNAL } }

- name: upload-fails-over
  shows: an upload goes on at the next replica when its own is gone
  addresses: [a, b]
  steps:
    - { fault: { on: UploadFile, times: 1, breakAfterBytes: 5000000 } }
    # Holds the second attempt until the replica has left.
    - { fault: { on: UploadFile, skip: 1, delayMs: 5000, refuse: { code: UNAVAILABLE } } }
    - {
        do: upload,
        with: { path: big, content: { fill: { size: 6000000, seed: 7 } }, source: file },
        later: true,
        as: sent,
      }
    - { until: { on: UploadFile, calls: 2 } }
    - { leave: a }
    - join: sent
      expect: { result: { revision: { revision: 1, sha256: { $sha256: { fill: { size: 6000000, seed: 7 } } } } } }
    - { wire: { on: UploadFile, callsAtLeast: 2, goesOnFrom: 65536 } }
  plants:
    - { on: UploadFile, lose: { code: INTERNAL, reason: INTERNAL } }

- name: upload-goes-on-later
  shows: another process resumes an upload by its id
  steps:
    # Large enough that the service must have taken most of it before the source fails.
    - {
        do: upload,
        with:
          {
            path: big,
            content: { fill: { size: 16000000, seed: 8 } },
            source: bytes,
            failAfterBytes: 12000000,
            uploadId: goes-on-later,
          },
        error: { other: { $matches: fail } },
      }
    - { file: { path: big, text: null } }
    - do: upload
      client: other
      with: { path: big, content: { fill: { size: 16000000, seed: 8 } }, source: bytes, uploadId: goes-on-later }
      expect:
        {
          result: { revision: { sha256: { $sha256: { fill: { size: 16000000, seed: 8 } } } } },
          resumedAt: [{ $between: [65536, 12000000] }],
        }
  plants:
    - { on: UploadFile, restate: { metadata: { upload_offset: "" } } }

- name: upload-source-fails
  shows: an upload whose source fails commits nothing
  steps:
    - { do: write, with: { path: a, content: { text: before } } }
    - {
        do: upload,
        with:
          {
            path: a,
            content: { fill: { size: 300000, seed: 1 } },
            source: stream,
            declare: false,
            failAfterBytes: 200000,
          },
        error: { other: { $matches: fail } },
      }
    - { do: stat, with: { path: a }, expect: { file: { revision: 1 } } }
    - { file: { path: a, text: before } }
  plants:
    - { on: StatFile, set: { file.revision: "2" } }

- name: upload-cut-off
  shows: an upload that a proxy ends before its sender does commits nothing
  steps:
    - { do: write, with: { path: a, content: { text: before } } }
    - { fault: { on: UploadFile, endAfterMessages: 2 } }
    - do: upload
      with: { path: a, content: { fill: { size: 600000, seed: 1 } }, source: stream, declare: false }
      error: { reason: ARGUMENT_INVALID, outcome: NOT_COMMITTED, message: { $matches: cut off } }
    - do: upload
      with: { path: a, content: { fill: { size: 600000, seed: 1 } }, source: file, declare: false }
      error: { reason: ARGUMENT_INVALID, outcome: NOT_COMMITTED, message: { $matches: cut off } }
    - { file: { path: a, text: before } }
  plants:
    - { on: UploadFile, endAfterMessages: 100 }

- name: upload-lost-reply
  shows: an upload whose answer was lost is not committed twice
  steps:
    - { fault: { on: UploadFile, times: 1, lose: { code: UNAVAILABLE } } }
    - {
        do: upload,
        with: { path: a, content: { fill: { size: 2000000, seed: 9 } }, source: file },
        expect: { result: { replayed: true, revision: { revision: 1 } } },
      }
    - { wire: { on: UploadFile, callsAtLeast: 2, requestIds: 1, bytesAtMost: 2600000 } }
  plants:
    - { on: UploadFile, set: { result.replayed: false } }

- name: too-much-at-once
  shows: content too large for a message is refused before it is sent
  steps:
    - {
        do: append,
        with: { path: a, content: { fill: { size: 1048577, seed: 1 } } },
        error:
          {
            code: INVALID_ARGUMENT,
            reason: ARGUMENT_INVALID,
            outcome: NOT_COMMITTED,
            requestId: { $any: true },
            fieldViolations: [{ field: data }],
          },
      }
    - {
        do: transaction,
        with: { steps: [{ action: write, path: a, content: { fill: { size: 1048577, seed: 1 } } }] },
        error: { code: INVALID_ARGUMENT, outcome: NOT_COMMITTED, fieldViolations: [{ field: operations }] },
      }
    - {
        do: append,
        with: { path: a, content: { fill: { size: 1048576, seed: 1 } } },
        expect: { result: { file: { sizeBytes: 1048576 } } },
      }
    - { wire: { on: ExecuteTransaction, calls: 0 } }
    - { wire: { on: AppendFile, calls: 1 } }
  plants:
    - { on: AppendFile, refuse: { code: RESOURCE_EXHAUSTED, reason: LIMIT_EXCEEDED } }
