/**
 * A move is recorded as two changes: a removal at the source, and a new entry at the target. These functions link the
 * two. An *intent* is the requested change of one path.
 */
import type { Intent } from "./operation-request.js";
import type { FilePath } from "./paths/path.js";
import type { PathChange } from "./record.js";

/** The source of the move, if the intent is the target of one. */
const sourceOf = ({ movedFrom, source }: Pick<Intent, "movedFrom" | "source">): Intent["movedFrom"] =>
  movedFrom ?? (source?.from === "path" ? { path: source.path, depth: 0 } : undefined);

/** Sets `movedFrom` and `movedTo` on the two changes of each move. `intents` and `changes` are in the same order. */
export function withMoveEnds(
  intents: readonly Pick<Intent, "movedFrom" | "source">[],
  changes: PathChange[],
): PathChange[] {
  let positions: Map<FilePath, number> | undefined;
  for (const [at, intent] of intents.entries()) {
    const source = sourceOf(intent);
    if (!source) continue;
    positions ??= new Map(changes.map(({ path }, position) => [path, position]));
    const { path, depth } = source;
    const target = changes[at]!;
    // This operation may have no change for the source. A move in batches creates a target directory in one operation,
    // and removes the source directory in a later one.
    const position = positions.get(path) ?? -1;
    const left = changes[position];
    changes[at] = { ...target, movedFrom: { path, revision: left ? left.revision - 1 : 0, depth } };
    if (left) changes[position] = { ...left, movedTo: { path: target.path, revision: target.revision, depth } };
  }
  return changes;
}

/** How many levels `path` lies below the moved directory `tree`; 0 for the directory itself. */
export const depthIn = (tree: string, path: string): number => path.slice(tree.length).split("/").length - 1;

/** A file or directory that a caller has moved. */
export interface Move {
  readonly source: FilePath;
  readonly target: FilePath;
}

/** The moves among the changes of a record. A directory counts once, whatever was in it. */
export function movesIn(changes: readonly Pick<Intent, "path" | "movedFrom">[]): Move[] {
  const moves: Move[] = [];
  const targets = new Set<string>();
  for (const { path, movedFrom } of changes) {
    if (!movedFrom) continue;
    const target = above(path, movedFrom.depth);
    if (!targets.has(target)) moves.push({ source: above(movedFrom.path, movedFrom.depth), target });
    targets.add(target);
  }
  return moves;
}

function above(path: FilePath, depth: number): FilePath {
  let end = path.length;
  for (let names = 0; names < depth; names++) end = path.lastIndexOf("/", end - 1);
  return path.slice(0, end) as FilePath;
}
