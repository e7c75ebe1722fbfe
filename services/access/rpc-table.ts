import { problemOfPath } from "../model/paths/path-problem.js";
import { NAME_BYTES_MAX, spelled } from "../model/paths/spelling.js";
import type { Action } from "./policy-schema.js";

/** A permission that the caller must have before the handler sees its request. */
export interface Need {
  readonly action: Action;
  /** The path from the request, not yet validated. "" is the volume. */
  readonly path: string;
  /** The field that holds the path, for errors. */
  readonly field: string;
  /**
   * What the permission must cover. `path`: only the path. `tree`: the path and everything below it. `unnamed`: a child
   * of the directory `path` whose name is not valid in a path.
   */
  readonly extent: "path" | "tree" | "unnamed";
}

/**
 * Classifies a request field that refers to data but needs no permission. Each value is a reason why the field cannot
 * be used to bypass the policies:
 *
 * - `own`: an id that is valid only for the identity that created it. Others get "not found".
 * - `position`: a cursor in a list or stream. The response is filtered by the rights of the current caller.
 * - `filter`: only narrows the response, whose entries are authorized one by one.
 */
export type FieldUse = "own" | "position" | "filter";

/** The authorization of one RPC. `needs` returns the permissions for a request, or for one message of a stream. */
export interface RpcRow<Request = never> {
  readonly needs: (request: Request) => readonly Need[];
  /** The `FieldUse` of the request's ids, cursors and filters, keyed by their protobuf field names. */
  readonly uses: Readonly<Record<string, FieldUse>>;
  /**
   * Set for an RPC whose whole request stream is a single change (ChangeTree). It is then used instead of `needs` to
   * authorize each message. Unlike `needs`, it is not limited to NEEDS_MAX permissions.
   */
  readonly series?: (request: Request) => Iterable<Need>;
}

/**
 * The most operations or lock targets in a request. Each requires up to three permissions. A request with more than
 * NEEDS_MAX permissions is rejected, so `needs` can stop collecting just past that number.
 */
export const REQUEST_ENTRIES_MAX = 1_000;
export const NEEDS_MAX = 3 * REQUEST_ENTRIES_MAX;

type At = { readonly path: string };
type Between = At & { readonly targetPath: string };

const need = (action: Action, path: string, field = "path", extent: Need["extent"] = "path"): Need => ({
  action,
  path,
  field,
  extent,
});

const row = <Request>(needs: RpcRow<Request>["needs"], uses: RpcRow["uses"] = {}): RpcRow<Request> => ({ needs, uses });
const at =
  (...actions: Action[]) =>
  ({ path }: At): Need[] =>
    actions.map((action) => need(action, path));
const nothing = (): Need[] => [];
const administer = row(() => [need("administer", "", "volume")]);

/** The `uses` of the ids in MutationOptions, the options that all requests for a change share. */
const CHANGE = { request_id: "own", lock_id: "own" } as const;
/**
 * The value of the protobuf enum LOCK_SCOPE_SUBTREE. It is repeated here because this folder does not import the
 * protobuf types. A test checks that the two agree.
 */
const SUBTREE = 2;

// If the path turns out to be a directory, the handler also requires these rights on its whole subtree.
const move = ({ path, targetPath }: Between): Need[] => [
  ...at("read", "delete")({ path }),
  need("write", targetPath, "target_path"),
];
const copy = ({ path, targetPath }: Between): Need[] => [need("read", path), need("write", targetPath, "target_path")];

interface Part {
  readonly case?: string | undefined;
  readonly value?: unknown;
}

/** What each operation of a transaction needs: the same as its own RPC, and `read` for one that only checks. */
const OPERATIONS: Readonly<Record<string, (operation: Between) => Need[]>> = {
  write: at("write"),
  append: at("write"),
  patch: at("read", "write"),
  attributes: at("write"),
  delete: at("delete"),
  rollback: at("restore"),
  directory: at("write"),
  link: at("write"),
  move,
  copy,
};

function* inTransaction({ operations }: { readonly operations: readonly (At & { readonly action: Part })[] }) {
  for (const [index, { path, action }] of operations.entries()) {
    const { case: kind = "", value } = action;
    const { targetPath = "" } = (value ?? {}) as Partial<Between>;
    const within = (field: string) => `operations[${index}].${field === "path" ? field : `${kind}.${field}`}`;
    for (const each of (OPERATIONS[kind] ?? at("read"))({ path, targetPath }))
      yield { ...each, field: within(each.field) };
  }
}

/**
 * The needs of one ChangeTree message. For a path that turns out to be a directory, the handler also checks its
 * subtree.
 */
function* changeTree({ part }: { readonly part: Part }) {
  if (part.case !== "operations") return;
  const { operations } = part.value as {
    readonly operations: readonly (At & { action: Part; replaceType: boolean })[];
  };
  yield* inTransaction({ operations });
  for (const [index, { path, replaceType }] of operations.entries())
    if (replaceType) yield need("delete", path, `operations[${index}].path`);
}

const firstOf =
  <Request>(all: (request: Request) => Generator<Need>) =>
  (request: Request): Need[] => {
    const needs: Need[] = [];
    for (const each of all(request)) if (needs.push(each) > NEEDS_MAX) break;
    return needs;
  };

type Merged = Between & { readonly merge: boolean };

/**
 * The permissions of a job that copies a tree. With `merge`, the job's result reveals whether existing target files
 * equal their sources, so the caller also needs `read` on the target.
 */
const copyJob = (request: Merged): Need[] =>
  request.merge ? [...copy(request), need("read", request.targetPath, "target_path")] : copy(request);

/**
 * The permissions of a tree job, by its action: 2 is TREE_JOB_ACTION_DELETE, and 3 is TREE_JOB_ACTION_COPY. Any other
 * value is authorized as a move, and the handler refuses unknown values.
 */
const TREE_JOB_NEEDS: Readonly<Record<number, (request: Merged) => Need[]>> = { 2: at("delete"), 3: copyJob };

const treeJob = (request: Merged & { readonly action: number }): Need[] =>
  (TREE_JOB_NEEDS[request.action] ?? move)(request).map((each) => ({ ...each, extent: "tree" }));

interface Restored extends Between {
  readonly tree: boolean;
  readonly deleteExtra: boolean;
  readonly makeRoom?: boolean;
  readonly point?: Part;
}

function restore({ path, targetPath, tree, deleteExtra, makeRoom, point }: Restored): Need[] {
  const extent = tree ? "tree" : "path";
  // A restore may carry out an earlier dry run (`planId`), or undo earlier changes. In both cases the request does not
  // say which paths will change, so the restore job authorizes each change when it makes it.
  if (point?.case === "planId") return [];
  if (point?.case === "undo") {
    const { labels = {} } = point.value as { readonly labels?: object };
    return Object.keys(labels).length > 0 ? [need("read", path, "path", extent)] : [];
  }
  const target =
    targetPath === "" ? need("restore", path, "path", extent) : need("write", targetPath, "target_path", extent);
  // With `deleteExtra`, require `delete` only on `path` itself. The job authorizes each deletion below it separately.
  // Requiring it for the whole subtree would let a rule that protects one file block the whole restore.
  const needs = [need("read", path, "path", extent), target, ...(deleteExtra ? [need("delete", path, "path")] : [])];
  return makeRoom ? [need("administer", "", "make_room"), ...needs] : needs;
}

/**
 * An import reports which files were already identical, so it needs `read`. `keepOwners` needs `administer`, since it
 * assigns files to other users.
 */
function importTree({ part }: { readonly part: Part }): Need[] {
  if (part.case !== "header") return [];
  const { path, keepOwners } = part.value as At & { readonly keepOwners: boolean };
  const needs = [need("read", path, "header.path", "tree"), need("write", path, "header.path", "tree")];
  return keepOwners ? [...needs, need("administer", "", "header.keep_owners")] : needs;
}

interface Adopted {
  readonly directory: string;
  readonly name: Uint8Array;
  readonly targetName: string;
}

/**
 * The permissions of AdoptFile, which renames an entry that is identified by the raw bytes of its name. As for a move,
 * the caller needs `read` and `delete` on the source, and `write` on the target. They must cover whole subtrees,
 * because the entry may be a directory. A source without a valid path is checked with the extent `unnamed`.
 */
function adopt({ directory, name, targetName }: Adopted): Need[] {
  const target = targetName || Buffer.from(name).toString().normalize("NFC");
  const targetPath = directory === "" ? target : `${directory}/${target}`;
  const own = name.length > NAME_BYTES_MAX ? "" : `${directory && `${directory}/`}${spelled(name)}`;
  return [
    ...(["read", "delete"] as const).map((action) =>
      problemOfPath(own) ? need(action, directory, "directory", "unnamed") : need(action, own, "directory", "tree"),
    ),
    // An invalid target needs no permission: the handler refuses it, with a more helpful message.
    ...(problemOfPath(targetPath) ? [] : [need("write", targetPath, "target_name", "tree")]),
  ];
}

/** Has a row for each RPC of the protos; a test compares the two. */
export const RPC_TABLE = {
  "safefile.v1.FileOpsService": {
    statFile: row(at("read")),
    listFiles: row(at("read"), { page_token: "position" }),
    readFile: row(at("read")),
    writeFile: row(at("write"), CHANGE),
    writeFiles: row(
      ({ write, writes = [] }: { readonly write?: At | undefined; readonly writes?: readonly At[] }) =>
        [write ?? [], writes.slice(0, NEEDS_MAX + 1)].flat().map(({ path }) => need("write", path, "write.path")),
      CHANGE,
    ),
    // Only the header has a path. The chunks need no rights.
    uploadFile: row(
      ({ part }: { readonly part: Part }) =>
        part.case === "header" ? [need("write", (part.value as At).path, "header.path")] : [],
      { ...CHANGE, upload_id: "own" },
    ),
    appendFile: row(at("write"), CHANGE),
    patchFile: row(at("read", "write"), CHANGE),
    deleteFile: row(
      ({ path, recursive }: At & { readonly recursive: boolean }) => [
        need("delete", path, "path", recursive ? "tree" : "path"),
      ],
      CHANGE,
    ),
    moveFile: row(move, CHANGE),
    copyFile: row(copy, CHANGE),
    makeDirectory: row(at("write"), CHANGE),
    // The write pipeline checks the link's target.
    makeLink: row(at("write"), CHANGE),
    adoptFile: row(adopt, CHANGE),
    setAttributes: row(at("write"), CHANGE),
    executeTransaction: row(firstOf(inTransaction), CHANGE),
    watchFiles: row(at("read"), { resume_token: "position" }),
  },
  "safefile.v1.TreeService": {
    changeTree: { ...row(firstOf(changeTree), CHANGE), series: changeTree },
    startTreeJob: row(treeJob, CHANGE),
    getTreeJob: row(nothing, { job_id: "own" }),
    listTreeJobs: row(nothing, { page_token: "position" }),
    watchTreeJob: row(nothing, { job_id: "own" }),
    cancelTreeJob: row(nothing, { job_id: "own" }),
  },
  "safefile.v1.RecoveryService": {
    listRevisions: row(
      ({ path, tree }: At & { readonly tree: boolean }) => [need("read", path, "path", tree ? "tree" : "path")],
      { page_token: "position" },
    ),
    getRevision: row(at("read")),
    readRevision: row(at("read")),
    diffRevisions: row(({ path, basePath }: At & { readonly basePath: string }) => [
      need("read", path),
      ...(basePath ? [need("read", basePath, "base_path")] : []),
    ]),
    rollbackFile: row(at("restore"), CHANGE),
    undeleteFile: row(at("restore"), CHANGE),
    pinRevision: row(
      ({ path, pinned }: At & { readonly pinned: boolean }) => [need(pinned ? "restore" : "delete", path)],
      CHANGE,
    ),
    startRestore: row(restore, { ...CHANGE, restore_id: "own", plan_id: "own", operation_id: "filter" }),
    getRestore: row(nothing, { restore_id: "own" }),
    listRestores: row(nothing, { page_token: "position" }),
    watchRestore: row(nothing, { restore_id: "own", cursor: "position" }),
    cancelRestore: row(nothing, { restore_id: "own" }),
    verifyStore: administer,
    applyRetention: administer,
    purgeRevisions: administer,
    getMirror: administer,
    waitForMirror: administer,
    verifyMirror: administer,
    pruneMirror: administer,
    getRetention: administer,
    setRetention: administer,
    exportTree: row(({ path }: At) => [need("read", path, "path", "tree")]),
    importTree: row(importTree, CHANGE),
    rebuildIndex: administer,
    listIncidents: row(nothing, { page_token: "position" }),
    closeIncident: administer,
  },
  "safefile.v1.CaptureService": {
    // A capture records the current files of a tree in the history. It changes no live file, but it creates revisions
    // and uses space, so it needs `write`.
    startCapture: row(({ path }: At) => [need("read", path, "path", "tree"), need("write", path, "path", "tree")], {
      request_id: "own",
    }),
    getCapture: row(nothing, { capture_id: "own" }),
    listCaptures: row(nothing, { page_token: "position" }),
    watchCapture: row(nothing, { capture_id: "own" }),
    cancelCapture: row(nothing, { capture_id: "own" }),
    getStatus: row(({ path }: At) => [need("read", path, "path", "tree")]),
    // A schedule starts captures periodically, and continues even if its creator's rights are revoked. So only
    // administrators may change schedules.
    setCaptureSchedule: administer,
    deleteCaptureSchedule: administer,
    listCaptureSchedules: row(nothing, { coverage_path: "filter" }),
    checkExcludes: row(({ path }: At) => [need("read", path, "path", "tree")]),
  },
  "safefile.v1.SnapshotService": {
    // Needs the same rights as a capture, since it creates revisions and protects them from retention.
    createSnapshot: row(
      ({ path }: At) => [need("read", path, "path", "tree"), need("write", path, "path", "tree")],
      CHANGE,
    ),
    getSnapshot: row(nothing),
    listSnapshots: row(nothing, { path: "filter" }),
    // The request does not name the snapshot's tree, so the handler checks `delete` on that tree.
    deleteSnapshot: row(nothing, { snapshot_id: "filter" }),
  },
  "safefile.v1.HistoryService": {
    statPast: row(at("read")),
    listPast: row(at("read"), { page_token: "position" }),
    readPast: row(at("read")),
    listDeleted: row(at("read"), { page_token: "position" }),
    listOperations: row(at("read"), { page_token: "position" }),
    diffTree: row(at("read")),
    getUsage: row(at("read")),
  },
  "safefile.v1.LockService": {
    acquireLock: row(
      ({ targets }: { readonly targets: readonly (At & { readonly scope: number })[] }) =>
        targets
          .slice(0, NEEDS_MAX + 1)
          .map(({ path, scope }, index) =>
            need("lock", path, `targets[${index}].path`, scope === SUBTREE ? "tree" : "path"),
          ),
      { request_id: "own" },
    ),
    // For a renewal, the handler checks `lock` on the lock's paths. Releasing one's own lock needs no permission.
    renewLock: row(nothing, { lock_id: "own" }),
    releaseLock: row(nothing, { lock_id: "own" }),
    listLocks: row(nothing, { path: "filter", page_token: "position" }),
    getWaitGraph: row(nothing),
    breakLock: administer,
    watchLocks: row(nothing, { path: "filter", resume_token: "position" }),
  },
  "safefile.v1.AdminService": {
    getReport: administer,
    watchEvents: administer,
    listAuditEvents: administer,
    verifyAudit: administer,
    drainReplica: administer,
    getVersion: row(nothing),
  },
};
