import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { type Duration, DurationSchema } from "@bufbuild/protobuf/wkt";
import { AdminService } from "#gen/admin_service_pb.js";
import type { MutationOptionsSchema } from "#gen/common_pb.js";
import { FileOpsService, type TransactionOperationSchema, type UploadHeaderSchema } from "#gen/file_ops_service_pb.js";
import { LockService } from "#gen/lock_service_pb.js";
import { RecoveryService, type StartRestoreRequestSchema } from "#gen/recovery_service_pb.js";
import { ask, type Call } from "../support/raw.js";

/** A bad request and the answer that it must get. */
export interface BadCase {
  readonly rpc: string;
  readonly what: string;
  readonly call: Call;
  readonly code: string;
  readonly reason: string;
  /** The field that the BadRequest must name. Undefined for answers that are not about a field. */
  readonly field?: string;
}

export const invalid =
  (rpc: string, reason = "ARGUMENT_INVALID") =>
  (what: string, call: Call, field: string): BadCase => ({ rpc, what, call, code: "INVALID_ARGUMENT", reason, field });
export const other =
  (rpc: string) =>
  (what: string, call: Call, code: string, reason: string): BadCase => ({ rpc, what, call, code, reason });

export const token = (text: string): string => Buffer.from(text).toString("base64url");
export const labels = (count: number): Record<string, string> =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`key-${at}`, ""]));
export const wait = (seconds: number, nanos = 0): Duration =>
  create(DurationSchema, { seconds: BigInt(seconds), nanos });

export const file = FileOpsService.method;
export const recovery = RecoveryService.method;
export const admin = AdminService.method;
export const locking = LockService.method;

/** SMALL travels within the request. LARGE is first received into a file. */
export const SMALL = Buffer.from("new content");
export const LARGE = Buffer.alloc(100_000, "new content ");

export type Options = MessageInitShape<typeof MutationOptionsSchema>;

/** A valid upload, except for the overridden parts. */
export function upload(
  header: Partial<MessageInitShape<typeof UploadHeaderSchema>>,
  data: Uint8Array = SMALL,
  ...more: Uint8Array[]
): Call {
  const explicitEnd = header.sizeBytes === undefined && !header.sha256?.length;
  const pieces = explicitEnd
    ? [data, ...more].filter((each) => each.length > 0).concat(new Uint8Array())
    : [data, ...more];
  const offsets = pieces.map((_, at, all) => all.slice(0, at).reduce((sum, each) => sum + each.length, 0));
  const chunks = pieces.map((each, at) => ({
    part: { case: "chunk" as const, value: { data: each, offset: BigInt(offsets[at]!) } },
  }));
  return ask(
    file.uploadFile,
    { part: { case: "header", value: { path: "a.txt", explicitEnd, ...header } as never } },
    ...chunks,
  );
}

/** A valid restore, except for the overridden fields. */
export const restore = (request: Partial<MessageInitShape<typeof StartRestoreRequestSchema>>): Call =>
  ask(recovery.startRestore, { path: "a.txt", point: { case: "asOfTime", value: now() }, ...request } as never);

export const now = (offsetSeconds = 0) => ({
  seconds: BigInt(Math.floor(Date.now() / 1000) + offsetSeconds),
  nanos: 0,
});

export type Step = MessageInitShape<typeof TransactionOperationSchema>;
type Action = NonNullable<Step["action"]>;

/** A valid transaction with one operation on an existing path, for a test to make invalid. */
export const step = (action: Action, path = "a.txt", more: Partial<Step> = {}): Call =>
  ask(file.executeTransaction, { operations: [{ path, action, ...more } as Step] });

export const EDITS: { offset: bigint; length: bigint; data: Uint8Array }[] = [{ offset: 0n, length: 1n, data: SMALL }];

/** One valid action of every kind, for an existing path. */
export const ACTIONS: readonly Action[] = [
  { case: "write", value: { data: SMALL } },
  { case: "append", value: { data: SMALL } },
  { case: "patch", value: { edits: EDITS } },
  { case: "delete", value: {} },
  { case: "move", value: { targetPath: "new.txt" } },
  { case: "copy", value: { targetPath: "new.txt" } },
  { case: "attributes", value: { mode: 0o600 } },
];

/** Every RPC that changes files, with a valid request except for its options. */
export const CHANGES: readonly { rpc: string; prefix: string; call: (options: Options) => Call }[] = [
  {
    rpc: "WriteFile",
    prefix: "options",
    call: (options) => ask(file.writeFile, { path: "a.txt", data: SMALL, options }),
  },
  { rpc: "UploadFile", prefix: "options", call: (options) => upload({ options }, LARGE) },
  {
    rpc: "DeleteFile",
    prefix: "options",
    call: (options) => ask(file.deleteFile, { path: "a.txt", options }),
  },
  {
    rpc: "RollbackFile",
    prefix: "options",
    call: (options) => ask(recovery.rollbackFile, { path: "a.txt", revision: 1n, options }),
  },
  {
    rpc: "AppendFile",
    prefix: "options",
    call: (options) => ask(file.appendFile, { path: "a.txt", data: SMALL, options }),
  },
  {
    rpc: "PatchFile",
    prefix: "options",
    call: (options) => ask(file.patchFile, { path: "a.txt", edits: EDITS, options }),
  },
  {
    rpc: "MoveFile",
    prefix: "options",
    call: (options) => ask(file.moveFile, { path: "a.txt", targetPath: "new.txt", options }),
  },
  {
    rpc: "CopyFile",
    prefix: "options",
    call: (options) => ask(file.copyFile, { path: "a.txt", targetPath: "new.txt", options }),
  },
  {
    rpc: "SetAttributes",
    prefix: "options",
    call: (options) => ask(file.setAttributes, { path: "a.txt", mode: 0o600, options }),
  },
  {
    rpc: "MakeLink",
    prefix: "options",
    call: (options) => ask(file.makeLink, { path: "a.txt", target: Buffer.from("x"), overwrite: true, options }),
  },
  {
    rpc: "MakeDirectory",
    prefix: "options",
    call: (options) => ask(file.makeDirectory, { path: "new", options }),
  },
  {
    rpc: "ExecuteTransaction",
    prefix: "options",
    call: (options) =>
      ask(file.executeTransaction, { operations: [{ path: "a.txt", action: { case: "delete", value: {} } }], options }),
  },
];

/** Every RPC that takes a path, with a valid request except for the path. */
export const PATHS: readonly {
  rpc: string;
  field: string;
  /** Whether the RPC accepts an empty path, which means the root. */
  root: boolean;
  call: (path: string) => Call;
}[] = [
  { rpc: "StatFile", field: "path", root: true, call: (path) => ask(file.statFile, { path }) },
  { rpc: "ListFiles", field: "path", root: true, call: (path) => ask(file.listFiles, { path }) },
  { rpc: "ReadFile", field: "path", root: false, call: (path) => ask(file.readFile, { path }) },
  {
    rpc: "ReadFile of a revision",
    field: "path",
    root: false,
    call: (path) => ask(file.readFile, { path, revision: 1n }),
  },
  { rpc: "WriteFile", field: "path", root: false, call: (path) => ask(file.writeFile, { path, data: SMALL }) },
  {
    rpc: "WriteFile of more than a record",
    field: "path",
    root: false,
    call: (path) => ask(file.writeFile, { path, data: LARGE }),
  },
  { rpc: "UploadFile", field: "header.path", root: false, call: (path) => upload({ path }, LARGE) },
  { rpc: "DeleteFile", field: "path", root: false, call: (path) => ask(file.deleteFile, { path }) },
  { rpc: "ReadFiles", field: "paths[1]", root: false, call: (path) => ask(file.readFiles, { paths: ["a.txt", path] }) },
  { rpc: "ReadFiles of a tree", field: "tree", root: true, call: (tree) => ask(file.readFiles, { tree }) },
  { rpc: "WatchFiles", field: "path", root: true, call: (path) => ask(file.watchFiles, { path }) },
  {
    rpc: "DeleteFile of a tree",
    field: "path",
    root: false,
    call: (path) => ask(file.deleteFile, { path, recursive: true }),
  },
  { rpc: "AppendFile", field: "path", root: false, call: (path) => ask(file.appendFile, { path, data: SMALL }) },
  { rpc: "PatchFile", field: "path", root: false, call: (path) => ask(file.patchFile, { path, edits: EDITS }) },
  { rpc: "SetAttributes", field: "path", root: false, call: (path) => ask(file.setAttributes, { path, mode: 0o600 }) },
  {
    rpc: "MakeLink",
    field: "path",
    root: false,
    call: (path) => ask(file.makeLink, { path, target: Buffer.from("x") }),
  },
  { rpc: "MakeDirectory", field: "path", root: false, call: (path) => ask(file.makeDirectory, { path }) },
  { rpc: "MoveFile", field: "path", root: false, call: (path) => ask(file.moveFile, { path, targetPath: "new.txt" }) },
  { rpc: "CopyFile", field: "path", root: false, call: (path) => ask(file.copyFile, { path, targetPath: "new.txt" }) },
  {
    rpc: "MoveFile to a target",
    field: "target_path",
    root: false,
    call: (targetPath) => ask(file.moveFile, { path: "used.txt", targetPath, overwrite: true }),
  },
  {
    rpc: "CopyFile to a target",
    field: "target_path",
    root: false,
    call: (targetPath) => ask(file.copyFile, { path: "used.txt", targetPath, overwrite: true }),
  },
  ...ACTIONS.map((action) => ({
    rpc: `ExecuteTransaction, ${action.case}`,
    field: "operations[0].path",
    root: false,
    call: (path: string) => step(action, path),
  })),
  ...(["move", "copy"] as const).map((kind) => ({
    rpc: `ExecuteTransaction, ${kind} to a target`,
    field: `operations[0].${kind}.target_path`,
    root: false,
    call: (targetPath: string) => step({ case: kind, value: { targetPath, overwrite: true } } as never, "used.txt"),
  })),
  {
    rpc: "ExecuteTransaction, only a look",
    field: "operations[0].path",
    root: false,
    call: (path) => ask(file.executeTransaction, { operations: [{ path }] }),
  },
  {
    rpc: "ExecuteTransaction, rollback",
    field: "operations[0].path",
    root: false,
    call: (path) => step({ case: "rollback", value: { revision: 1n } }, path),
  },
  { rpc: "ListRevisions", field: "path", root: false, call: (path) => ask(recovery.listRevisions, { path }) },
  {
    rpc: "ReadRevision",
    field: "path",
    root: false,
    call: (path) => ask(recovery.readRevision, { path, revision: 1n }),
  },
  {
    rpc: "RollbackFile",
    field: "path",
    root: false,
    call: (path) => ask(recovery.rollbackFile, { path, revision: 1n }),
  },
  { rpc: "GetRevision", field: "path", root: false, call: (path) => ask(recovery.getRevision, { path, revision: 1n }) },
  {
    rpc: "DiffRevisions",
    field: "path",
    root: false,
    call: (path) => ask(recovery.diffRevisions, { path, baseRevision: 1n }),
  },
  {
    rpc: "UndeleteFile",
    field: "path",
    root: false,
    call: (path) => ask(recovery.undeleteFile, { path, revision: 1n }),
  },
  { rpc: "StartRestore", field: "path", root: false, call: (path) => restore({ path }) },
  { rpc: "StartRestore of a tree", field: "path", root: true, call: (path) => restore({ path, tree: true }) },
  {
    rpc: "StartRestore to a target",
    field: "target_path",
    root: true,
    call: (targetPath) => restore({ targetPath, dryRun: true }),
  },
];
