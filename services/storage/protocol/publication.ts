import type { OperationRecord } from "../../model/record.js";
import { type CommitTarget, FAST_PATH_PATHS_MAX } from "./fast-path/jobs.js";
import { followsCopy } from "./moved-files.js";
import { committedName, DELETED, deleteLeaf, writeLeaf } from "./names.js";

/**
 * The fast path's plan for publishing a staged directory. Undefined for cases that need `Resolver`: many paths,
 * directories, captures, and moves that publish a copy first.
 */
export function directoryTarget({ operation, changes }: OperationRecord): CommitTarget<never> | undefined {
  if (
    changes.length > FAST_PATH_PATHS_MAX ||
    changes.some(({ kind, captured }) => captured || kind.endsWith("_DIRECTORY"))
  )
    return undefined;
  if (changes.some(followsCopy)) return undefined;
  return {
    by: "directory",
    committed: committedName(operation),
    writes: changes.flatMap(({ path, content }, at) => (content ? [[writeLeaf(at), path] as const] : [])),
    deletes: changes.flatMap(({ path, content }, at) =>
      content ? [] : [[deleteLeaf(at), `${deleteLeaf(at)}/${DELETED}`, path] as const],
    ),
  };
}
