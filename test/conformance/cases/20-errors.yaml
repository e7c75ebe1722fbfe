# The contents of errors. Numbers in metadata are texts.
- name: not-found
  shows: a missing file is NOT_FOUND, and the error names it
  steps:
    - do: stat
      with: { path: missing }
      error:
        {
          code: NOT_FOUND,
          reason: PATH_NOT_FOUND,
          resource: { type: { $any: true }, name: { $matches: missing } },
          message: { $any: true },
          metadata: { path: missing },
        }
  plants:
    - { on: StatFile, restate: { without: ResourceInfo } }
    - { on: StatFile, restate: { code: FAILED_PRECONDITION } }

- name: precondition
  shows: after a failed precondition the error says what is there
  steps:
    - { do: write, with: { path: a, content: { text: one } }, as: first }
    - { do: write, with: { path: a, content: { text: two } }, as: second }
    - do: write
      with: { path: a, content: { text: three }, etag: $first.result.file.etag, requestId: late-writer }
      error:
        code: ABORTED
        reason: PRECONDITION_FAILED
        outcome: NOT_COMMITTED
        requestId: late-writer
        stage: { $any: true }
        metadata: { revision: "2", etag: $second.result.file.etag }
        preconditionViolations: [{ type: { $any: true }, subject: { $any: true }, description: { $any: true } }]
    - { file: { path: a, text: two } }
  plants:
    - { on: WriteFile, restate: { without: PreconditionFailure } }
    - { on: WriteFile, restate: { metadata: { revision: "1" } } }
    - { on: WriteFile, restate: { metadata: { stage: "" } } }

- name: already-exists
  shows: a file that must not exist and does is ALREADY_EXISTS
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    - {
        do: write,
        with: { path: a, content: { text: two }, ifRevision: 0 },
        error:
          { code: ALREADY_EXISTS, reason: ALREADY_EXISTS, outcome: NOT_COMMITTED, resource: { name: { $matches: a } } },
      }
  plants:
    - { on: WriteFile, restate: { code: ABORTED } }

- name: bad-path
  shows: an invalid path is refused, and the error names the field
  steps:
    - {
        do: write,
        with: { path: ../a, content: { text: x } },
        error:
          {
            code: INVALID_ARGUMENT,
            reason: PATH_INVALID,
            outcome: NOT_COMMITTED,
            requestId: { $any: true },
            fieldViolations: [{ field: path, description: { $any: true } }],
          },
      }
    - { do: read, with: { path: a//b }, error: { code: INVALID_ARGUMENT, reason: PATH_INVALID } }
  plants:
    - { on: WriteFile, restate: { without: BadRequest } }

- name: bad-argument
  shows: a value out of its range is refused, and the error names the field
  steps:
    - {
        do: write,
        with: { path: a, content: { text: x }, mode: 4095 },
        error: { code: INVALID_ARGUMENT, reason: ARGUMENT_INVALID, fieldViolations: [{ field: mode }] },
      }
    - {
        do: write,
        with: { path: a, content: { text: x }, priority: 1000 },
        error: { code: INVALID_ARGUMENT, fieldViolations: [{ field: { $matches: priority } }] },
      }
    - { file: { path: a, text: null } }
  plants:
    - { on: WriteFile, restate: { reason: PATH_INVALID } }

- name: replay
  shows: a repeated request id returns the first outcome at every replica
  steps:
    - {
        do: write,
        with: { path: a, content: { text: one }, requestId: the-one },
        as: first,
        expect: { result: { replayed: false, requestId: the-one } },
      }
    - {
        do: write,
        with: { path: a, content: { text: one }, requestId: the-one },
        expect: { result: { replayed: true, revision: { revision: 1 }, operationId: $first.result.operationId } },
      }
    - {
        do: write,
        client: other,
        with: { path: a, content: { text: one }, requestId: the-one },
        expect: { result: { replayed: true, operationId: $first.result.operationId } },
      }
    - { do: revisions, with: { path: a }, expect: { revisions: { $length: 1 } } }
  plants:
    - { on: WriteFile, skip: 1, set: { result.replayed: false } }

- name: request-id-reused
  shows: a request id cannot be used again for another request
  steps:
    - { do: write, with: { path: a, content: { text: one }, requestId: reused } }
    - {
        do: write,
        with: { path: a, content: { text: two }, requestId: reused },
        error: { code: INVALID_ARGUMENT, reason: REQUEST_ID_REUSED, requestId: reused },
      }
    - { file: { path: a, text: one } }
  plants:
    - { on: WriteFile, restate: { reason: ARGUMENT_INVALID } }

- name: foreign-error
  shows: an error that does not come from the service has no reason, and the outcome is unknown
  steps:
    - { fault: { on: WriteFile, refuse: { code: PERMISSION_DENIED, message: "no entry" } } }
    - {
        do: write,
        with: { path: a, content: { text: x } },
        error:
          {
            code: PERMISSION_DENIED,
            reason: { $absent: true },
            outcome: UNKNOWN,
            requestId: { $any: true },
            message: no entry,
          },
      }
    - { fault: { on: StatFile, refuse: { code: PERMISSION_DENIED } } }
    - { do: stat, with: { path: a }, error: { code: PERMISSION_DENIED, outcome: { $absent: true } } }
  plants:
    - { on: WriteFile, refuse: { code: PERMISSION_DENIED, message: "no entry", reason: PERMISSION_DENIED } }

- name: foreign-domain
  shows: the reasons of another service are ignored
  steps:
    - {
        fault:
          {
            on: WriteFile,
            refuse: { code: ABORTED, reason: LOCK_LOST, domain: example.com, metadata: { outcome: COMMITTED } },
          },
      }
    - {
        do: write,
        with: { path: a, content: { text: x } },
        error: { code: ABORTED, reason: { $absent: true }, outcome: UNKNOWN },
      }
  plants:
    - { on: WriteFile, refuse: { code: ABORTED, reason: LOCK_LOST } }

- name: garbage-details
  shows: with unreadable details an error keeps its code and message
  steps:
    - { fault: { on: WriteFile, refuse: { code: ABORTED, message: garbled, garbage: true } } }
    - {
        do: write,
        with: { path: a, content: { text: x } },
        error: { code: ABORTED, message: garbled, reason: { $absent: true }, outcome: UNKNOWN, fieldViolations: [] },
      }
  plants:
    - { on: WriteFile, refuse: { code: DATA_LOSS, message: garbled, garbage: true } }

- name: unknown-reason
  shows: a reason that the client does not know is passed on
  steps:
    - {
        fault:
          { on: WriteFile, refuse: { code: FAILED_PRECONDITION, reason: FROM_THE_FUTURE, metadata: { answer: "42" } } },
      }
    - {
        do: write,
        with: { path: a, content: { text: x } },
        error:
          { code: FAILED_PRECONDITION, reason: FROM_THE_FUTURE, outcome: NOT_COMMITTED, metadata: { answer: "42" } },
      }
  plants:
    - { on: WriteFile, refuse: { code: FAILED_PRECONDITION, reason: FROM_THE_PAST } }

- name: not-implemented
  shows: a call that the server does not know changed nothing
  steps:
    - { fault: { on: WriteFile, refuse: { code: UNIMPLEMENTED } } }
    - { do: write, with: { path: a, content: { text: x } }, error: { code: UNIMPLEMENTED, outcome: NOT_COMMITTED } }
  plants:
    - { on: WriteFile, refuse: { code: UNKNOWN } }

- name: older-replica
  shows: no answer of an older replica is taken, and a change that it has made is not called uncommitted
  steps:
    - { fault: { on: WriteFile, version: "" } }
    - do: write
      with: { path: a, content: { text: x } }
      error: { code: FAILED_PRECONDITION, outcome: UNKNOWN, message: { $matches: Upgrade the replicas first } }
    - { wire: { on: WriteFile, calls: 1 } }
    - { file: { path: a, text: x } }
    - { fault: { on: StatFile, times: 1, version: 0.6.99 } }
    - { do: stat, with: { path: a }, error: { code: FAILED_PRECONDITION, message: { $matches: is older } } }
    - { fault: { on: StatFile, times: 1, version: 100.0.0 } }
    - { do: stat, with: { path: a } }
    - { fault: { on: StatFile, version: "" } }
    - { do: stat, with: { path: missing }, error: { reason: PATH_NOT_FOUND } }
    - { fault: { on: ReadFile, version: "" } }
    - { do: read, with: { path: a }, error: { code: FAILED_PRECONDITION, message: { $matches: is older } } }
    - { fault: { on: WatchFiles, version: "" } }
    - { do: watch, with: { path: a, handle: w }, error: { code: FAILED_PRECONDITION, message: { $matches: is older } } }
  plants:
    - { on: WriteFile, version: 100.0.0 }
    - { on: ReadFile, version: 100.0.0 }

- name: older-replica-replays
  shows: the outcome stays open if an older replica answers before the last message, as it does to a known request id
  steps:
    - { do: changeTree, with: { requestId: older-tree, steps: [{ action: write, path: t, content: { text: x } }] } }
    - { fault: { on: ChangeTree, version: "" } }
    - do: changeTree
      with: { requestId: older-tree, steps: [{ action: write, path: t, content: { text: x } }] }
      error: { code: FAILED_PRECONDITION, outcome: UNKNOWN }
    - { do: upload, with: { path: a, requestId: older-upload, content: { fill: { size: 4000000, seed: 1 } } } }
    - { fault: { on: UploadFile, version: "" } }
    - do: upload
      with: { path: a, requestId: older-upload, content: { fill: { size: 4000000, seed: 1 } } }
      error: { code: FAILED_PRECONDITION, outcome: UNKNOWN }
  plants:
    - { on: ChangeTree, version: 100.0.0 }

- name: outcome-said
  shows: after an internal error the outcome is unknown unless the server says otherwise
  steps:
    - { fault: { on: WriteFile, times: 1, refuse: { code: INTERNAL, reason: INTERNAL } } }
    - { do: write, with: { path: a, content: { text: x } }, error: { code: INTERNAL, outcome: UNKNOWN } }
    - { fault: { on: WriteFile, refuse: { code: INTERNAL, reason: INTERNAL, metadata: { outcome: COMMITTED } } } }
    - { do: write, with: { path: a, content: { text: x } }, error: { outcome: COMMITTED } }
  plants:
    - { on: WriteFile, refuse: { code: INTERNAL, reason: INTERNAL, metadata: { outcome: NOT_COMMITTED } } }

- name: content-rejected
  shows: a content rule's rejection has its line, and reaches a client that is still uploading
  steps:
    - do: write
      with: { path: ruled.json, content: { text: "{\n,}" } }
      error:
        {
          code: INVALID_ARGUMENT,
          reason: CONTENT_REJECTED,
          outcome: NOT_COMMITTED,
          metadata: { rule: json, line: "2" },
        }
    - do: upload
      with: { path: ruled.json, content: { fill: { size: 4000000, seed: 1 } }, source: bytes }
      error: { reason: CONTENT_REJECTED, outcome: NOT_COMMITTED, metadata: { check: format } }
    - { wire: { on: UploadFile, calls: 1 } }
    - { file: { path: ruled.json, text: null } }
  plants:
    - { on: WriteFile, restate: { metadata: { line: "1" } } }

- name: too-large-for-proxy
  shows: HTTP status 413 is explained, and the file is known to be unchanged
  steps:
    - { fault: { on: WriteFile, httpStatus: 413 } }
    - do: write
      with: { path: a, content: { text: one } }
      error: { code: RESOURCE_EXHAUSTED, outcome: NOT_COMMITTED, message: { $matches: client_max_body_size } }
    - { wire: { on: WriteFile, calls: 1 } }
  plants:
    - { on: WriteFile, httpStatus: 500 }

- name: empty-guard
  shows: an empty etag, lock id or request id is refused, and never taken for none
  steps:
    - { do: write, with: { path: a, content: { text: one } }, as: first }
    - { do: write, with: { path: a, content: { text: two } } }
    - { do: write, with: { path: b, content: { text: other } } }
    - do: write
      with: { path: a, content: { text: lost }, etag: "" }
      error:
        &empty {
          code: INVALID_ARGUMENT,
          reason: ARGUMENT_INVALID,
          outcome: NOT_COMMITTED,
          message: { $matches: be empty },
        }
    - { do: upload, with: { path: a, content: { text: lost }, etag: "" }, error: *empty }
    - { do: remove, with: { path: a, lockId: "" }, error: *empty }
    - { do: append, with: { path: a, content: { text: lost }, requestId: "" }, error: *empty }
    - { do: rollback, with: { path: a, revision: 1, etag: "", ifRevision: 2 }, error: *empty }
    - { do: move, with: { path: b, target: a, overwrite: true, targetEtag: "" }, error: *empty }
    - { do: copy, with: { path: b, target: a, overwrite: true, targetEtag: "" }, error: *empty }
    - { do: transaction, with: { steps: [{ action: remove, path: a, etag: "" }] }, error: *empty }
    - do: transaction
      with: { steps: [{ action: check, path: b, etag: "" }, { action: remove, path: a }] }
      error: *empty
    - do: transaction
      with: { steps: [{ action: move, path: b, target: a, overwrite: true, targetEtag: "" }] }
      error: *empty
    - { do: startRestore, with: { path: a, asOfOperation: $first.result.operationId, requestId: "" }, error: *empty }
    - { do: acquire, with: { targets: [{ path: a }], requestId: "" }, error: *empty }
    - { do: stat, with: { path: a }, expect: { file: { revision: 2 } } }
  plants:
    - { on: StatFile, set: { file.revision: "3" } }
