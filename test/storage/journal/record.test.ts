import assert from "node:assert/strict";
import { test } from "node:test";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import * as stored from "../../../services/gen/safefile/storage/v1/storage_pb.js";
import { NO_ACL } from "../../../services/model/attributes/acl.js";
import type { Content } from "../../../services/model/content.js";
import { NO_OPERATION, type OperationId } from "../../../services/model/operation.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { ExternalChange, OperationRecord, PathChange } from "../../../services/model/record.js";
import { piecesOf } from "../../../services/storage/journal/frame.js";
import {
  decodeAbort,
  decodeCheckpoint,
  encodeAbort,
  encodeCheckpoint,
  encodeOperation,
} from "../../../services/storage/journal/record.js";
import { decodeOperation } from "../../../services/storage/journal/record-decoder.js";
import { encodeInPieces } from "../../../services/storage/journal/record-pieces.js";

const CONTENT: Content = {
  sha256: new Uint8Array(32).fill(7),
  sizeBytes: 3,
  mode: 0o640,
  owner: { uid: 1, gid: 2 },
  specialBits: 0,
  systemXattrs: { "security.NTACL": new Uint8Array([4, 0]) },
  xattrs: { "user.a": new Uint8Array([1]) },
  acl: new Uint8Array([2, 0, 0, 0]),
  body: { inline: new Uint8Array([1, 2, 3]) },
};

const recordOf = (content: Content | undefined, external: ExternalChange | undefined): OperationRecord => ({
  operation: "01ARZ3NDEKTSV4RRFFQ69G5FA1.7" as OperationId,
  requestId: "request",
  identity: "",
  requestSha256: new Uint8Array([9]),
  timeMs: 1_700_000_000_000,
  changes: [
    {
      path: "p" as FilePath,
      kind: "WRITE",
      epoch: 3,
      baseOperation: NO_OPERATION,
      baseRevision: 0,
      external,
      revision: 2,
      content,
      createOnly: false,
      inode: 2n ** 63n,
      mtimeNs: 5n,
      sourceRevision: 0,
      backupRevision: 1,
      directoryMode: 0o750,
      directoryRights: {
        owner: { uid: 4_294_967_295, gid: 7 },
        setgid: true,
        systemXattrs: undefined,
        acl: NO_ACL,
        defaultAcl: new Uint8Array(12).fill(2),
      },
    },
  ],
  labels: { by: "test" },
  traceId: "0af7651916cd43dd8448eb211c80319c",
});

test("a record is read back as it was written, whatever was at the path before", () => {
  const object: Content = { ...CONTENT, acl: undefined, body: { object: "ab/cd" } };
  for (const content of [CONTENT, object, undefined])
    for (const external of [
      undefined,
      { deleted: true } as const,
      { deleted: false, content: object, timeMs: 7, mtimeNs: 0n } as const,
      { deleted: false, content: object, timeMs: 7, mtimeNs: undefined } as const,
    ])
      assert.deepEqual(decodeOperation(encodeOperation(recordOf(content, external))), recordOf(content, external));
});

test("each optional field of a record is read back, with times and names at their limits", () => {
  const operation = "01ARZ3NDEKTSV4RRFFQ69G5FA1.7" as OperationId;
  const path = "\ufeffp" as FilePath;
  const odd = <Value>(value: Value) =>
    Object.fromEntries([
      ["__proto__", value],
      ["", value],
    ]);
  const runs = [
    { source: undefined, offset: 2 ** 40, length: 1 },
    { source: "own" as const, offset: 0, length: 2 },
  ];
  const delta = { deltaBase: { operation, path, revision: 1 }, baseSha256: CONTENT.sha256, runs };
  const marked = { ...CONTENT, isUnsteady: true as const, hardLink: 2n ** 64n - 1n, specialBits: 0o4000 };
  const own = { ...marked, body: { own: new Uint8Array([1, 2]), delta, of: { operation, path, revision: 2 } } };
  const sums = { blockBytes: 4096, crcs: new Uint8Array(100).fill(3) };
  const found = {
    ...marked,
    link: new Uint8Array([97]),
    xattrs: odd(new Uint8Array([1])),
    body: { object: "o", sums, delta },
  };
  for (const mtimeNs of [-1n, 2n ** 63n, -(2n ** 70n), 1_799_999_999_123_456_789n]) {
    const plain = recordOf(own, { deleted: false, content: found, timeMs: -5, mtimeNs });
    const rights = { ...plain.changes[0]!.directoryRights!, sticky: true as const, xattrs: CONTENT.xattrs };
    const change: PathChange = {
      ...plain.changes[0]!,
      ...{ path, mtimeNs, createOnly: true, sourceRevision: 2 ** 53 - 1, parents: new Uint8Array([8]) },
      directoryBefore: { mode: 0o700, rights },
      movedFrom: { path, revision: 4, depth: 1 },
      movedTo: { path, revision: 5, depth: 0 },
      captured: { sinceMs: 6, ctimeNs: -7n, isMinor: true, etag: "x" },
      inPlace: { offset: 2 ** 33, mtimeNs: 9n },
    };
    const large = { part: 1, changeCount: 2, sizeBytes: 2 ** 40, trees: ["", "ä"] };
    const record = { ...plain, identity: "i", labels: odd("v"), leader: operation, large, changes: [change, change] };
    assert.deepEqual(decodeOperation(encodeOperation(record)), record);
  }
});

test("a record in pieces is the same record, and its large contents are not copied", () => {
  // Around the sizes at which a length takes another byte.
  const sizes = [0, 4_095, 4_096, ...Array.from({ length: 400 }, (_, less) => 16_385 - less), 2 ** 21];
  const contents = sizes.map((sizeBytes) => ({
    ...CONTENT,
    sizeBytes,
    body: { inline: new Uint8Array(sizeBytes).fill(5) },
  }));
  const external = { deleted: false, content: CONTENT, timeMs: 7, mtimeNs: 0n } as const;
  const changes = [undefined, ...contents].flatMap((content) => recordOf(content, external).changes);
  const record = { ...recordOf(undefined, undefined), changes };
  const pieces = piecesOf(encodeInPieces(record));
  const joined = new Uint8Array(Buffer.concat(pieces));
  assert.deepEqual(decodeOperation(joined), record);
  assert.equal(joined.length, encodeOperation(record).length);
  assert.equal(contents.filter(({ body }) => pieces.includes(body.inline)).length, sizes.length - 2);
});

test("I9: unknown values in a record are refused and not passed over", () => {
  const refused = (change: Parameters<typeof create<typeof stored.PathChangeSchema>>[1], problem: RegExp) => {
    const record = create(stored.OperationRecordSchema, { operationId: "o", changes: [change as never] });
    assert.throws(() => decodeOperation(toBinary(stored.OperationRecordSchema, record)), problem);
  };
  const kind = stored.ChangeKind.WRITE;
  refused({ path: "p", kind: 999 as stored.ChangeKind }, /RangeError.*kind 999/);
  refused({ path: "p", kind, content: { sizeBytes: 5n } as never }, /RangeError.*without a body/);
  refused({ path: "p", kind, external: {} as never }, /RangeError.*without content/);
});

test("an abort and a checkpoint are read back as they were written", () => {
  const operation = "01ARZ3NDEKTSV4RRFFQ69G5FA1.7" as OperationId;
  const abort = encodeAbort(operation, "a test");
  assert.equal(decodeAbort(abort), operation);
  assert.equal(fromBinary(stored.AbortRecordSchema, abort).reason, "a test");
  const checkpoint = { at: { sequence: 9, segment: 2, offset: 300 }, isFinal: true, foreignAborts: [operation] };
  assert.deepEqual(decodeCheckpoint(9, encodeCheckpoint(checkpoint)), checkpoint);
  const other = { ...checkpoint, isFinal: false, foreignAborts: [] };
  assert.deepEqual(decodeCheckpoint(9, encodeCheckpoint(other)), other);
});
