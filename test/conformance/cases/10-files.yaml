# Changes and reads of files. Every run has its own directory for the paths.
- name: create
  shows: a new file gets revision 1 and has no revision before it
  steps:
    - do: write
      with: { path: new.txt, content: { text: "hello\n" }, ifRevision: 0, mode: 416 }
      as: done
      expect:
        result:
          file: { path: new.txt, type: FILE_TYPE_FILE, sizeBytes: 6, mode: 416, revision: 1, etag: { $any: true } }
          revision:
            {
              revision: 1,
              kind: REVISION_KIND_WRITE,
              baseRevision: 0,
              sizeBytes: 6,
              sha256: { $sha256: { text: "hello\n" } },
            }
          backupRevision: 0
          requestId: { $matches: "^[0-9a-f-]{36}$" }
          operationId: { $any: true }
          traceId: { $matches: "^[0-9a-f]{32}$" }
          replayed: false
          stages: { $has: [{ stage: STAGE_LOCK }, { stage: STAGE_COMMIT }] }
    - file: { path: new.txt, text: "hello\n" }
    - wire: { on: WriteFile, calls: 1, requestIds: 1 }
  plants:
    - { on: WriteFile, set: { result.revision.revision: "2" } }
    - { on: WriteFile, set: { result.backupRevision: "1" } }

- name: overwrite
  shows: the replaced content stays as a revision
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    - do: write
      with: { path: a, content: { text: two } }
      expect: { result: { revision: { revision: 2, baseRevision: 1 }, backupRevision: 1 } }
    - do: readRevision
      with: { path: a, revision: 1 }
      expect: { content: { text: one }, revision: { revision: 1, kind: REVISION_KIND_WRITE } }
    - { do: readRevision, with: { path: a, revision: 0 }, expect: { content: { text: two } } }
  plants:
    - { on: WriteFile, set: { result.backupRevision: "7" } }
    - { on: ReadRevision, set: { header.revision.revision: "5" } }

- name: write-empty
  shows: an empty file is a file
  steps:
    - {
        do: write,
        with: { path: empty, content: { text: "" } },
        expect: { result: { file: { sizeBytes: 0, revision: 1 } } },
      }
    - { do: read, with: { path: empty }, expect: { content: { sizeBytes: 0, text: "" }, file: { revision: 1 } } }
  plants:
    - { on: WriteFile, set: { result.file.sizeBytes: "1" } }
    - { on: ReadFile, refuse: { code: NOT_FOUND, reason: PATH_NOT_FOUND } }

- name: read-whole
  shows: content comes with a description of its file
  steps:
    - { do: write, with: { path: a, content: { text: "grüße\n" } }, as: written }
    - do: read
      with: { path: a }
      expect:
        content: { sizeBytes: 8, text: "grüße\n" }
        file: { path: a, revision: 1, etag: $written.result.file.etag, sha256: { $sha256: { text: "grüße\n" } } }
    - do: read
      with: { path: a, bytesMax: 7 }
      error: { other: { $any: true } }
  plants:
    - { on: ReadFile, set: { header.file.revision: "9" } }
    - { on: ReadFile, set: { header.file.etag: '"other"' } }

- name: read-part
  shows: a part of a file is checked although it has no digest of the whole
  steps:
    - { do: write, with: { path: a, content: { text: "0123456789" } } }
    - { do: read, with: { path: a, offset: 3, limit: 4 }, expect: { content: { text: "3456" } } }
    - { do: read, with: { path: a, offset: 8 }, expect: { content: { text: "89" } } }
    - { do: read, with: { path: a, offset: 100 }, expect: { content: { sizeBytes: 0 } } }
  plants:
    - { on: ReadFile, set: { chunk.data: "YWJjZA==" } }
    - { on: ReadFile, lose: { code: OUT_OF_RANGE } }

- name: stat
  shows: stat describes a file, also after another program changed it
  steps:
    - { do: write, with: { path: a, content: { text: one } }, as: first }
    - {
        do: stat,
        with: { path: a },
        expect:
          {
            file:
              {
                type: FILE_TYPE_FILE,
                sizeBytes: 3,
                revision: 1,
                etag: $first.result.file.etag,
                externallyChanged: false,
              },
          },
      }
    - outside: { path: a, text: changed }
    - {
        do: stat,
        with: { path: a },
        expect:
          { file: { sizeBytes: 7, revision: 0, externallyChanged: true, etag: { $not: $first.result.file.etag } } },
      }
    - { do: stat, with: { path: . }, expect: { file: { type: FILE_TYPE_DIRECTORY, etag: "" } } }
  plants:
    - { on: StatFile, set: { file.externallyChanged: false } }
    - { on: StatFile, set: { file.sizeBytes: "3" } }

- name: list-pages
  shows: a listing has the entries of all pages, sorted
  steps:
    - do: transaction
      with:
        steps:
          - { action: write, path: d/b, content: { text: b } }
          - { action: write, path: d/a, content: { text: a } }
          - { action: write, path: d/c/x, content: { text: x } }
          - { action: write, path: d/e, content: { text: e } }
    - {
        do: list,
        with: { path: d, pageSize: 2 },
        expect: { files: [{ path: d/a }, { path: d/b }, { path: d/c, type: FILE_TYPE_DIRECTORY }, { path: d/e }] },
      }
    - {
        do: list,
        with: { path: d, pageSize: 1, recursive: true },
        expect: { files: [{ path: d/a }, { path: d/b }, { path: d/c }, { path: d/c/x }, { path: d/e }] },
      }
    - { wire: { on: ListFiles, callsAtLeast: 7 } }
    - { do: list, with: { path: nothing }, error: { reason: PATH_NOT_FOUND } }
  plants:
    - { on: ListFiles, set: { nextPageToken: "" } }
    - { on: ListFiles, set: { files: [] } }

- name: list-left-out
  shows: entries whose names the service does not take are reported on every page
  steps:
    - { do: write, with: { path: d/a, content: { text: a } } }
    - { do: write, with: { path: d/z, content: { text: z } } }
    - outside: { path: d/.nfs0001, text: open }
    - outside: { path: d/sub/.nfs0002, text: open }
    - outside: { path: "d/sub/line\nbreak", text: odd }
    - do: list
      with: { path: d, recursive: true, pageSize: 1 }
      expect:
        files: [{ path: d/a }, { path: d/sub }, { path: d/sub/line�0A�break }, { path: d/z }]
        leftOut:
          - { directory: d, name: Lm5mczAwMDE=, type: FILE_TYPE_FILE, reason: { $matches: reserved } }
          - { directory: d/sub, name: Lm5mczAwMDI=, type: FILE_TYPE_FILE, reason: { $any: true } }
    - { do: list, with: { path: d }, expect: { leftOut: [{ name: Lm5mczAwMDE= }] } }
  plants:
    - { on: ListFiles, set: { leftOut: [] } }
    - { on: ListFiles, set: { nextPageToken: "" } }

- name: append
  shows: append adds bytes at the end, and creates a missing file
  steps:
    - {
        do: append,
        with: { path: log, content: { text: "one\n" } },
        expect: { offset: 0, result: { revision: { revision: 1, kind: REVISION_KIND_APPEND } } },
      }
    - {
        do: append,
        with: { path: log, content: { text: "two\n" }, ifRevision: 1 },
        expect: { offset: 4, result: { file: { sizeBytes: 8 }, backupRevision: 1 } },
      }
    - { file: { path: log, text: "one\ntwo\n" } }
  plants:
    - { on: AppendFile, set: { offset: "5" } }

- name: append-in-place
  shows: an append in place says that it has replaced no file
  steps:
    - { do: write, with: { path: log, content: { text: "one\n" } } }
    - {
        do: append,
        with: { path: log, content: { text: "two\n" }, inPlace: true },
        expect: { offset: 4, result: { inPlace: true, revision: { revision: 2, kind: REVISION_KIND_APPEND } } },
      }
    - { file: { path: log, text: "one\ntwo\n" } }
  plants:
    - { on: AppendFile, set: { offset: "5" } }

- name: patch
  shows: patch replaces, inserts and removes parts at once
  steps:
    - { do: write, with: { path: a, content: { text: "0123456789" } } }
    - do: patch
      with:
        path: a
        edits:
          - { offset: 0, length: 2, content: { text: "ab" } }
          - { offset: 4, length: 0, content: { text: "+" } }
          - { offset: 6, length: 3, content: { text: "" } }
      expect: { result: { revision: { kind: REVISION_KIND_PATCH, revision: 2 } } }
    - { file: { path: a, text: "ab23+459" } }
    - {
        do: patch,
        with: { path: missing, edits: [{ offset: 0, length: 0, content: { text: x } }] },
        error: { code: NOT_FOUND, reason: PATH_NOT_FOUND, outcome: NOT_COMMITTED },
      }
  plants:
    - { on: PatchFile, set: { result.revision.kind: REVISION_KIND_WRITE } }

- name: write-time
  shows: a write, an upload and a step of a transaction give the file a modification time
  steps:
    - do: write
      with: { path: a, content: { text: a }, updateTime: "2001-02-03T04:05:06Z" }
      expect: { result: { file: { updateTime: "2001-02-03T04:05:06Z" } } }
    - do: write
      with: { path: large, content: { fill: { size: 1048577, seed: 1 } }, updateTime: "2002-02-03T04:05:06Z" }
      expect: { result: { file: { updateTime: "2002-02-03T04:05:06Z" } } }
    - do: upload
      with: { path: b, content: { text: b }, source: stream, updateTime: "2003-02-03T04:05:06Z" }
      expect: { result: { file: { updateTime: "2003-02-03T04:05:06Z" } } }
    - do: transaction
      with: { steps: [{ action: write, path: c, content: { text: c }, updateTime: "2004-02-03T04:05:06Z" }] }
      expect: { items: [{ file: { updateTime: "2004-02-03T04:05:06Z" } }] }
  plants:
    - { on: UploadFile, set: { result.file.updateTime: "2020-01-01T00:00:00Z" } }

- name: step-digest
  shows: a patch in a transaction is refused when its result has another digest
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    - do: transaction
      with:
        steps:
          - action: patch
            path: a
            edits: [{ offset: 0, length: 1, content: { text: x } }]
            sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
      error: { reason: CHECKSUM_MISMATCH, outcome: NOT_COMMITTED }
    - { file: { path: a, text: one } }
  plants:
    - { on: ExecuteTransaction, restate: { reason: ARGUMENT_INVALID } }

- name: revisions-of-tree
  shows: the newest revision of each path of a tree is listed, also of a deleted one
  steps:
    - { do: write, with: { path: t/a, content: { text: a } } }
    - { do: write, with: { path: t/d/b, content: { text: b } } }
    - { do: remove, with: { path: t/d/b } }
    - do: revisions
      with: { path: t, recursive: true }
      expect: { revisions: { $has: [{ path: t/a, revision: 1 }, { path: t/d/b, kind: REVISION_KIND_DELETE }] } }
  plants:
    - { on: ListRevisions, set: { revisions: [] } }

- name: attributes
  shows: mode, time and extended attributes change as one revision
  steps:
    - { do: write, with: { path: a, content: { text: a } } }
    - do: setAttributes
      with: { path: a, mode: 384, updateTime: "2024-02-29T12:00:00Z", setXattrs: { reviewed: "yes", by: "münchen" } }
      expect:
        {
          result:
            {
              file: { mode: 384, updateTime: "2024-02-29T12:00:00Z", xattrs: { reviewed: eWVz } },
              revision: { kind: REVISION_KIND_ATTRIBUTES },
            },
        }
    - {
        do: setAttributes,
        with: { path: a, removeXattrs: [reviewed] },
        expect: { result: { revision: { revision: 3 } } },
      }
    - {
        do: stat,
        with: { path: a },
        expect: { file: { mode: 384, xattrs: { reviewed: { $absent: true }, by: bcO8bmNoZW4= } } },
      }
  plants:
    - { on: SetAttributes, set: { result.file.mode: 420 } }
    - { on: StatFile, set: { file.xattrs: { reviewed: "eWVz", by: "bcO8bmNoZW4=" } } }

- name: move
  shows: a move returns the revisions of both paths
  steps:
    - { do: write, with: { path: from, content: { text: new } } }
    - { do: write, with: { path: to, content: { text: old } } }
    - {
        do: move,
        with: { path: from, target: to },
        error: { code: ALREADY_EXISTS, reason: ALREADY_EXISTS, outcome: NOT_COMMITTED },
      }
    - {
        do: move,
        with: { path: from, target: to, overwrite: true, targetIfRevision: 7 },
        error: { code: ABORTED, reason: PRECONDITION_FAILED },
      }
    - do: move
      with: { path: from, target: to, overwrite: true, ifRevision: 1, targetIfRevision: 1 }
      expect:
        {
          result: { file: { path: to }, revision: { kind: REVISION_KIND_MOVE, revision: 2 }, backupRevision: 1 },
          sourceRevision: { path: from, revision: 2 },
        }
    - { file: { path: to, text: new } }
    - { file: { path: from, text: null } }
  plants:
    - { on: MoveFile, set: { sourceRevision.revision: "9" } }
    - { on: MoveFile, restate: { reason: PATH_NOT_FOUND } }

- name: copy
  shows: copy can take an earlier revision
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    - { do: write, with: { path: a, content: { text: two } } }
    - {
        do: copy,
        with: { path: a, target: b/c, revision: 1 },
        expect: { result: { revision: { kind: REVISION_KIND_COPY, revision: 1, path: b/c } } },
      }
    - { file: { path: b/c, text: one } }
    - { do: copy, with: { path: a, target: b/c }, error: { reason: ALREADY_EXISTS } }
  plants:
    - { on: CopyFile, set: { result.revision.path: elsewhere } }

- name: make-directory
  shows: a directory is created with its parents
  steps:
    - {
        do: makeDirectory,
        with: { path: a/b/c, mode: 448 },
        expect: { result: { file: { type: FILE_TYPE_DIRECTORY, mode: 448 } } },
      }
    - { do: makeDirectory, with: { path: a/b/c }, error: { reason: ALREADY_EXISTS } }
    - {
        do: makeDirectory,
        with: { path: a/b/c, allowExisting: true },
        expect: { result: { revision: { $absent: true } } },
      }
  plants:
    - { on: MakeDirectory, set: { result.file.mode: 493 } }

- name: remove
  shows: a deleted file stays as a revision and can be read
  steps:
    - { do: write, with: { path: a, content: { text: kept } } }
    - {
        do: remove,
        with: { path: a, ifRevision: 1 },
        expect:
          {
            result:
              { file: { $absent: true }, backupRevision: 1, revision: { kind: REVISION_KIND_DELETE, revision: 2 } },
          },
      }
    - { file: { path: a, text: null } }
    - { do: read, with: { path: a }, error: { code: NOT_FOUND, reason: PATH_NOT_FOUND } }
    - { do: readRevision, with: { path: a, revision: 1 }, expect: { content: { text: kept } } }
    - { do: remove, with: { path: a }, error: { code: NOT_FOUND, reason: PATH_NOT_FOUND, outcome: NOT_COMMITTED } }
  plants:
    - { on: DeleteFile, set: { result.backupRevision: "0" } }
    - { on: ReadFile, restate: { code: INTERNAL } }

- name: remove-tree
  shows: a directory is deleted with everything below it, or not at all
  steps:
    - do: transaction
      with:
        {
          steps:
            [{ action: write, path: t/a, content: { text: a } }, { action: write, path: t/b/c, content: { text: c } }],
        }
    - { do: remove, with: { path: t }, error: { code: INVALID_ARGUMENT, reason: PATH_INVALID, outcome: NOT_COMMITTED } }
    - { do: remove, with: { path: t, recursive: true } }
    - { file: { path: t/b/c, text: null } }
    - { do: stat, with: { path: t }, error: { reason: PATH_NOT_FOUND } }
  plants:
    - { on: DeleteFile, restate: { reason: DIRECTORY_NOT_EMPTY } }

- name: transaction
  shows: the changes of a transaction are one operation
  steps:
    - { do: write, with: { path: a, content: { text: a1 } } }
    - { do: write, with: { path: m, content: { text: moved } } }
    - { do: write, with: { path: old, content: { text: old } }, as: old }
    - { do: write, with: { path: checked, content: { text: checked } } }
    - do: transaction
      with:
        labels: { by: conformance }
        steps:
          - { action: write, path: a, ifRevision: 1, content: { text: a2 }, mode: 384 }
          - { action: append, path: b, content: { text: b1 } }
          - { action: move, path: m, target: n }
          - { action: copy, path: checked, target: copied }
          - { action: remove, path: old, etag: $old.result.file.etag }
      as: done
      expect:
        result: { operationId: { $any: true }, file: { $absent: true } }
        items:
          - { file: { path: a, mode: 384 }, revision: { revision: 2, operationId: { $any: true } }, backupRevision: 1 }
          - { file: { path: b }, revision: { kind: REVISION_KIND_APPEND } }
          - { file: { path: n }, revision: { kind: REVISION_KIND_MOVE, path: n } }
          - { revision: { kind: REVISION_KIND_COPY, path: copied } }
          - { file: { $absent: true }, revision: { kind: REVISION_KIND_DELETE, operationId: $done.result.operationId } }
    - { file: { path: a, text: a2 } }
    - { file: { path: n, text: moved } }
    - { file: { path: old, text: null } }
  plants:
    - { on: ExecuteTransaction, set: { items.2.revision.path: m } }
    - { on: ExecuteTransaction, set: { items: [] } }

- name: transaction-more
  shows: a transaction can also patch, roll back, set attributes and check
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    - { do: write, with: { path: a, content: { text: two } } }
    - { do: write, with: { path: p, content: { text: "0123" } } }
    - { do: write, with: { path: x, content: { text: x } } }
    - { do: write, with: { path: c, content: { text: c } } }
    - do: transaction
      with:
        steps:
          - { action: rollback, path: a, revision: 1 }
          - { action: patch, path: p, edits: [{ offset: 1, length: 2, content: { text: "--" } }] }
          - { action: attributes, path: x, setXattrs: { k: v }, mode: 384 }
          - { action: check, path: c, ifRevision: 1 }
      expect:
        items:
          - { revision: { kind: REVISION_KIND_ROLLBACK, sourceRevision: 1 } }
          - { revision: { kind: REVISION_KIND_PATCH } }
          - { file: { mode: 384 }, revision: { kind: REVISION_KIND_ATTRIBUTES } }
          - { revision: { $absent: true } }
    - { file: { path: p, text: "0--3" } }
    - { file: { path: a, text: one } }
  plants:
    - { on: ExecuteTransaction, set: { items.0.revision.sourceRevision: "2" } }

- name: transaction-refused
  shows: a transaction with a condition that does not hold changes nothing
  steps:
    - { do: write, with: { path: a, content: { text: a1 } } }
    - do: transaction
      with:
        {
          steps:
            [
              { action: write, path: b, content: { text: b1 } },
              { action: write, path: a, ifRevision: 5, content: { text: a2 } },
            ],
        }
      error: { code: ABORTED, reason: PRECONDITION_FAILED, outcome: NOT_COMMITTED, metadata: { revision: "1" } }
    - { file: { path: b, text: null } }
    - { file: { path: a, text: a1 } }
  plants:
    - { on: ExecuteTransaction, restate: { metadata: { outcome: COMMITTED } } }

- name: revisions
  shows: the history has the revisions of all pages, newest first
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    - { do: write, with: { path: a, content: { text: two } } }
    - { do: append, with: { path: a, content: { text: "!" } } }
    - { do: remove, with: { path: a } }
    - do: revisions
      with: { path: a, pageSize: 3 }
      expect:
        revisions:
          - { revision: 4, kind: REVISION_KIND_DELETE, baseRevision: 3 }
          - { revision: 3, kind: REVISION_KIND_APPEND, sizeBytes: 4 }
          - { revision: 2, kind: REVISION_KIND_WRITE }
          - { revision: 1, kind: REVISION_KIND_WRITE, baseRevision: 0 }
    - { wire: { on: ListRevisions, callsAtLeast: 2 } }
  plants:
    - { on: ListRevisions, set: { nextPageToken: "" } }
    - { on: ListRevisions, set: { revisions.0.revision: "8" } }

- name: rollback
  shows: a rollback makes a new revision, and can be undone
  steps:
    - { do: write, with: { path: a, content: { text: one } } }
    - { do: write, with: { path: a, content: { text: two } } }
    - {
        do: rollback,
        with: { path: a, revision: 1 },
        expect:
          { result: { revision: { revision: 3, kind: REVISION_KIND_ROLLBACK, sourceRevision: 1 }, backupRevision: 2 } },
      }
    - { file: { path: a, text: one } }
    - {
        do: rollback,
        with: { path: a, revision: 9 },
        error: { code: NOT_FOUND, reason: BACKUP_VERSION, outcome: NOT_COMMITTED },
      }
  plants:
    - { on: RollbackFile, set: { result.revision.sourceRevision: "2" } }
    - { on: RollbackFile, restate: { reason: PATH_NOT_FOUND } }

- name: labels
  shows: labels are stored with the revision
  steps:
    - {
        do: write,
        with: { path: a, content: { text: a }, labels: { by: deploy, ticket: "4711" } },
        expect: { result: { revision: { labels: { by: deploy, ticket: "4711" } } } },
      }
    - { do: revisions, with: { path: a }, expect: { revisions: [{ labels: { by: deploy } }] } }
  plants:
    - { on: ListRevisions, set: { revisions.0.labels: {} } }

- name: validate-only
  shows: a change can be validated without being made
  steps:
    - {
        do: write,
        with: { path: a, content: { text: a }, validateOnly: true },
        expect: { result: { validatedOnly: true, revision: { $absent: true }, file: { $absent: true } } },
      }
    - { file: { path: a, text: null } }
    - {
        do: write,
        with: { path: a, content: { text: a }, validateOnly: true, ifRevision: 3 },
        error: { reason: PRECONDITION_FAILED },
      }
  plants:
    - { on: WriteFile, set: { result.validatedOnly: false } }
