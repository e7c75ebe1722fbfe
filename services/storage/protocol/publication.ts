import type { OperationRecord } from "../../model/record.js";
import { type CommitTarget, FAST_PATH_PATHS_MAX } from "./fast-path/jobs.js";
import { followsCopy } from "./moved-files.js";
import { committedName, DELETED, deleteLeaf, writeLeaf } from "./names.js";

/**
 * Lists the renames and deletes that apply a record to the live tree, so that they can run as one batched job.
 * Undefined if the record needs the general code in `Resolver`. That is the case if it has many paths, changes a
 * directory, only backs up existing files (a capture), appends or sets attributes in place, or moves a file by way of
 * a copy.
 */
export function directoryTarget({ operation, changes }: OperationRecord): CommitTarget<never> | undefined {
  if (
    changes.length > FAST_PATH_PATHS_MAX ||
    changes.some(
      ({ kind, captured, inPlace }) => captured || inPlace || kind === "ATTRIBUTES" || kind.endsWith("_DIRECTORY"),
    )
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
