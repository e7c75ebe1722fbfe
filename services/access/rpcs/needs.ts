/** The permissions that requests need. */
import { problemOfPath } from "../../model/paths/path-problem.js";
import { NAME_BYTES_MAX, spelled } from "../../model/paths/spelling.js";
import type { Action } from "../policy-schema.js";
import type { Need } from "./row.js";

/**
 * The most operations or lock targets in a request. Each requires up to three permissions. A request with more than
 * NEEDS_MAX permissions is rejected, so `needs` can stop collecting just past that number.
 */
export const REQUEST_ENTRIES_MAX = 1_000;
export const NEEDS_MAX = 3 * REQUEST_ENTRIES_MAX;
/** The most paths that ReadFiles may name. */
export const READ_PATHS_MAX = 10_000;

export type At = { readonly path: string };
export type Between = At & { readonly targetPath: string };

export const need = (action: Action, path: string, field = "path", extent: Need["extent"] = "path"): Need => ({
  action,
  path,
  field,
  extent,
});

export const at =
  (...actions: Action[]) =>
  ({ path }: At): Need[] =>
    actions.map((action) => need(action, path));
export const nothing = (): Need[] => [];
export const administer = (): Need[] => [need("administer", "", "volume")];

/** The `uses` of the ids in MutationOptions, the options that all requests for a change share. */
export const CHANGE = { request_id: "own", lock_id: "own" } as const;
/**
 * The value of the protobuf enum LOCK_SCOPE_SUBTREE. It is repeated here because this folder does not import the
 * protobuf types. A test checks that the two agree.
 */
export const SUBTREE = 2;

// If the path turns out to be a directory, the handler also requires these rights on its whole subtree.
export const move = ({ path, targetPath }: Between): Need[] => [
  ...at("read", "delete")({ path }),
  need("write", targetPath, "target_path"),
];
export const copy = ({ path, targetPath }: Between): Need[] => [
  need("read", path),
  need("write", targetPath, "target_path"),
];

export interface Part {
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

export function* inTransaction({ operations }: { readonly operations: readonly (At & { readonly action: Part })[] }) {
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
export function* changeTree({ part }: { readonly part: Part }) {
  if (part.case !== "operations") return;
  const { operations } = part.value as {
    readonly operations: readonly (At & { action: Part; replaceType: boolean })[];
  };
  yield* inTransaction({ operations });
  for (const [index, { path, action, replaceType }] of operations.entries()) {
    if (replaceType) yield need("delete", path, `operations[${index}].path`);
    // The time and space that a delta takes would show how much of its base the caller has guessed.
    const { deltaBasePath } = (action.value ?? {}) as { readonly deltaBasePath?: string };
    if (deltaBasePath) yield need("read", deltaBasePath, `operations[${index}].write.delta_base_path`);
  }
}

export const firstOf =
  <Request>(all: (request: Request) => Generator<Need>) =>
  (request: Request): Need[] => {
    const needs: Need[] = [];
    for (const each of all(request)) if (needs.push(each) > NEEDS_MAX) break;
    return needs;
  };

export type Merged = Between & { readonly merge: boolean };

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

export const treeJob = (request: Merged & { readonly action: number }): Need[] =>
  (TREE_JOB_NEEDS[request.action] ?? move)(request).map((each) => ({ ...each, extent: "tree" }));

export const copiedByJob = ({ path, action }: At & { readonly action: number }): string[] =>
  TREE_JOB_NEEDS[action] === copyJob ? [path] : [];

export interface Restored extends Between {
  readonly tree: boolean;
  readonly deleteExtra: boolean;
  readonly makeRoom?: boolean;
  readonly point?: Part;
}

export function restore({ path, targetPath, tree, deleteExtra, makeRoom, point }: Restored): Need[] {
  const extent = tree ? "tree" : "path";
  // A restore may carry out an earlier dry run (`planId`), or undo earlier changes. In both cases the request does not
  // say which paths will change, so the restore job authorizes each change when it makes it.
  if (point?.case === "planId") return [];
  // The handler authorizes the request that it derives from the earlier job.
  if (point?.case === "finishId") return [];
  if (point?.case === "undo") {
    const { labels = {}, identity } = point.value as { readonly labels?: object; readonly identity?: string };
    return identity || Object.keys(labels).length > 0 ? [need("read", path, "path", extent)] : [];
  }
  const target =
    targetPath === "" ? need("restore", path, "path", extent) : need("write", targetPath, "target_path", extent);
  // With `deleteExtra`, require `delete` only on the top itself. The job authorizes each deletion below it separately.
  // Requiring it for the whole subtree would let a rule that protects one file block the whole restore. The job names
  // the extra entries of a target, so the caller must be allowed to read that.
  const deletes =
    targetPath === ""
      ? [need("delete", path, "path")]
      : [need("delete", targetPath, "target_path"), need("read", targetPath, "target_path", extent)];
  const needs = [need("read", path, "path", extent), target, ...(deleteExtra ? deletes : [])];
  return makeRoom ? [need("administer", "", "make_room"), ...needs] : needs;
}

/**
 * An import reports which files were already identical, so it needs `read`. `keepOwners` needs `administer`, since it
 * assigns files to other users.
 */
export function importTree({ part }: { readonly part: Part }): Need[] {
  if (part.case !== "header") return [];
  const { path, keepOwners } = part.value as At & { readonly keepOwners: boolean };
  const needs = [need("read", path, "header.path", "tree"), need("write", path, "header.path", "tree")];
  return keepOwners ? [...needs, need("administer", "", "header.keep_owners")] : needs;
}

export interface Adopted {
  readonly directory: string;
  readonly name: Uint8Array;
  readonly targetName: string;
}

/**
 * The permissions of AdoptFile, which renames an entry that is identified by the raw bytes of its name. As for a move,
 * the caller needs `read` and `delete` on the source, and `write` on the target. They must cover whole subtrees,
 * because the entry may be a directory. A source without a valid path is checked with the extent `unnamed`.
 */
export function adopt({ directory, name, targetName }: Adopted): Need[] {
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

/** A request without paths or a tree needs nothing: the handler refuses it, or has nothing to read. */
export const readFiles = ({
  paths,
  tree,
}: {
  readonly paths: readonly string[];
  readonly tree?: string | undefined;
}): Need[] => [
  ...paths.slice(0, READ_PATHS_MAX + 1).map((path, index) => need("read", path, `paths[${index}]`)),
  ...(tree === undefined ? [] : [need("read", tree, "tree")]),
];
