// A directory is moved in one of two ways. An *ordinary move* writes one journal record with all entries. A *large
// transaction* commits the whole tree by updating the manifest.

import { AlreadyExistsError } from "../../errors/index.js";
import { hasContent } from "../../model/link.js";
import type { Intent, Lease, Precondition } from "../../model/operation-request.js";
import { type FilePath, isBelow } from "../../model/paths/path.js";
import type { TreeEntry } from "../../read/query/tree.js";
import { changeOfTree } from "../../trees/expansion.js";
import { inlineBytesOf } from "../../write/pipeline/backup.js";
import type { Finished } from "../../write/pipeline/pipeline.js";
import type { ApiDependencies } from "../dependencies.js";
import { canonicalPath, checkVolume, fromOptions, fromPrecondition, refuse, refuseConditions } from "../grpc/fields.js";
import { toMade } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";

type MoveDependencies = Pick<ApiDependencies, "mutations" | "trees" | "outcomes" | "large">;

/**
 * The number of entries above which a large transaction is faster, despite its fixed cost of manifest updates and
 * volume flushes.
 */
const ORDINARY_ENTRIES_MAX = 64;
/**
 * The most *objects* that an ordinary move may create. An object is a separate file in the store, for content that does
 * not fit into the journal record. Each costs a copy, an fsync and later compaction.
 */
const OBJECTS_MAX = 64;

/** Handles MoveFile. For a directory, it locks the source and target trees, and moves all entries in one operation. */
export const moveFile = (dependencies: MoveDependencies): Handler<"moveFile"> => {
  const { mutations } = dependencies;
  return async (request, context) => {
    checkVolume(request.volume, mutations.volumeName);
    const source = canonicalPath(request.path);
    const target = checkTarget(source, request.targetPath);
    const options = fromOptions(request.options, mutations.limits);
    const { precondition } = options;
    if (precondition.ifRevision === 0)
      refuse("options.precondition.if_revision", "must not be zero: what is not there cannot be moved");
    const targetPrecondition = fromPrecondition(request.targetPrecondition, "target_precondition");
    const { overwrite } = request;
    const asked = ["MOVE", source, target, precondition, targetPrecondition, overwrite];
    const moveAll = async (standing: Lease | undefined): Promise<Finished | undefined> => {
      const entries = await treeToMove(dependencies, source, target);
      if (!entries) return undefined;
      refuseConditions(precondition, "options.precondition");
      // Reject an existing file at the target now. Later, creating paths below that file would give a less helpful
      // error.
      if (hasContent((await mutations.files.peek(target))?.type)) throw new AlreadyExistsError({ path: target });
      const whole = { action: "move" as const, path: source, precondition, target, overwrite, targetPrecondition };
      return await mutations.finish({ ...changeOfTree(whole, entries), asked, standing }, options, context);
    };
    const isTree = await isTreeToMove(dependencies, source, target);
    if (isTree) context.rights.confirmTrees();
    const moved = isTree
      ? await mutations.inTrees([source, target], options, context, moveAll, { action: "move", path: source, target })
      : undefined;
    const intents = moveOf(source, target, { precondition, targetPrecondition, overwrite });
    const finished = moved ?? (await mutations.finish({ intents, asked }, options, context));
    const receipt = await dependencies.outcomes.withChangesAt(finished.receipt, [source, target]);
    const { record } = receipt;
    return {
      result: await mutations.resultOf(target, { ...finished, receipt }, context),
      ...(record && { sourceRevision: toMade(mutations.volumeName, record, source)?.revision }),
    };
  };
};

/** The two changes of a file that moves: what was at the source is at the target, and the source is gone. */
export const moveOf = (
  source: FilePath,
  target: FilePath,
  options: { precondition: Precondition; targetPrecondition: Precondition; overwrite: boolean },
): Intent[] => [
  { path: source, kind: "MOVE", source: undefined, mode: undefined, precondition: options.precondition },
  {
    path: target,
    kind: "MOVE",
    source: { from: "path", path: source },
    mode: undefined,
    mtimeNs: "keep",
    createOnly: !options.overwrite,
    precondition: options.targetPrecondition,
  },
];

/** The target of a move or copy: another path than the source, and not below it. */
export function checkTarget(source: FilePath, targetPath: string, field = "target_path"): FilePath {
  const target = canonicalPath(targetPath, field);
  if (target === source) refuse(field, "must be another path than the source");
  if (isBelow(target, source)) refuse(field, "must not lie below the source");
  return target;
}

async function isTreeToMove({ mutations }: MoveDependencies, source: FilePath, target: FilePath): Promise<boolean> {
  const { files } = mutations;
  return ((await files.peek(source)) ?? (await files.peek(target)))?.type === "directory";
}

/** The directory `source` with all that is in it; undefined when it is no directory. */
async function treeToMove(
  dependencies: MoveDependencies,
  source: FilePath,
  target: FilePath,
): Promise<TreeEntry[] | "large" | undefined> {
  const { files } = dependencies.mutations;
  const found = await files.peek(source);
  if (found && found.type !== "directory") return undefined;
  const entries = found ? await entriesToMove(dependencies, source, target) : [];
  if (entries === "large" || entries.length > 0) return entries;
  // The source is gone. If the target is a directory, this call may be the retry of a completed move. Return a
  // placeholder entry, so that the move is submitted and the write pipeline recognizes the request id (I5).
  const isMoved = (await files.peek(target))?.type === "directory";
  return isMoved ? [{ path: source, type: "directory", mode: 0, sizeBytes: 0, mtimeNs: 0n }] : undefined;
}

/** Lists all entries of the directory `source` for an ordinary move. Returns "large" to choose a large transaction. */
async function entriesToMove(
  { mutations, trees, large }: MoveDependencies,
  source: FilePath,
  target: FilePath,
): Promise<TreeEntry[] | "large"> {
  const few = await trees.all(source, ORDINARY_ENTRIES_MAX);
  if (few !== "large") return few;
  const paths = await trees.paths(source);
  const withTarget = (path: FilePath) => [path, `${target}${path.slice(source.length)}` as FilePath];
  // A large transaction is cheap only if all paths are cold, which means that none has a baton (ownership record).
  // Otherwise it must first wait for every replica, and fails if one hangs. An ordinary move needs no other replica. So
  // if any path has a baton, prefer an ordinary move unless it would create too many objects.
  if (paths === "large" || (await large.areCold(paths.flatMap(withTarget)))) return "large";
  const entries = await trees.all(source);
  return entries !== "large" && objectsFor(entries, mutations.limits) > OBJECTS_MAX ? "large" : entries;
}

/**
 * Counts the files that an ordinary move would copy into objects. These are the files of medium size. Smaller files fit
 * into the journal record, and larger files are stored as deltas that refer to the source's content.
 */
function objectsFor(entries: readonly TreeEntry[], limits: MoveDependencies["mutations"]["limits"]): number {
  const inlineBytes = inlineBytesOf(limits, 2 * entries.length);
  return entries.filter(
    ({ type, sizeBytes }) => type === "file" && sizeBytes > inlineBytes && sizeBytes <= limits.inlineBytesMax,
  ).length;
}
