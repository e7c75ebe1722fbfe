/**
 * Recreates missing parent directories for a rollback or an undo. Unlike a restore, these do not refer to a point in
 * time, so each directory gets the mode and rights that were last recorded for it.
 */

import { AlreadyExistsError } from "../errors/index.js";
import type { DirectoryRights } from "../model/attributes/acl.js";
import type { Intent } from "../model/operation-request.js";
import { ancestorsOf, type FilePath } from "../model/paths/path.js";
import { changeOf } from "../model/record.js";
import type { Files } from "../read/query/files.js";
import type { Revisions } from "../read/query/revisions.js";

/**
 * The most revisions that are searched for a directory's rights. They are nearly always in one of the newest two,
 * unless a file has used the directory's name since.
 */
const REVISIONS_MAX = 64;
/** The most attempts of `withRecordedParents`. It retries when a concurrent call has created one of the parents. */
const ATTEMPTS_MAX = 16;
const precondition = { etag: undefined, ifRevision: undefined };

/** The mode and the rights that were last recorded for a directory; undefined if there are none. */
export async function lastRightsOf(
  revisions: Pick<Revisions, "head" | "back">,
  path: FilePath,
): Promise<{ mode: number; rights: DirectoryRights | undefined } | undefined> {
  let count = 0;
  for await (const { record } of revisions.back(path, await revisions.head(path))) {
    const change = changeOf(record, path);
    if (change && (change.kind === "MAKE_DIRECTORY" || change.directoryMode))
      return { mode: change.directoryMode, rights: change.directoryRights };
    if (++count === REVISIONS_MAX) break;
  }
  return undefined;
}

/**
 * Calls `submit` with `intents`, plus intents that recreate the missing parents of rollbacks with their last recorded
 * rights.
 */
export async function withRecordedParents<Result>(
  files: Pick<Files, "peek">,
  revisions: Pick<Revisions, "head" | "back">,
  intents: readonly Intent[],
  submit: (all: readonly Intent[]) => Promise<Result>,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    const seen = new Set(intents.map(({ path }) => path));
    const parents: Intent[] = [];
    for (const intent of intents.filter(({ kind }) => kind === "ROLLBACK"))
      for (const path of ancestorsOf(intent.path)) {
        if (seen.size === seen.add(path).size || (await files.peek(path))) break;
        const last = await lastRightsOf(revisions, path);
        const made = { path, source: undefined, createOnly: true, isParent: true, precondition };
        if (last) parents.push({ ...made, ...last, kind: "MAKE_DIRECTORY" });
      }
    try {
      return await submit([...intents, ...parents]);
    } catch (error) {
      const isMade = error instanceof AlreadyExistsError && parents.some(({ path }) => path === error.metadata.path);
      if (!isMade || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}
