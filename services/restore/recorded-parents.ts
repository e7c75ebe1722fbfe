/**
 * Recreates missing parent directories for a rollback or an undo. Unlike a restore, these do not refer to a
 * point in time, so each directory gets the mode and rights that were last recorded for it.
 */

import { AlreadyExistsError } from "../errors/index.js";
import { CLOSED_MODE, UNKNOWN_RIGHTS } from "../model/attributes/directory-access.js";
import type { Intent } from "../model/operation-request.js";
import { ancestorsOf, type FilePath } from "../model/paths/path.js";
import { changeOf } from "../model/record.js";
import { Warnings } from "../model/warnings.js";
import type { PastParts } from "../past/dependencies.js";
import { lastAccessOf, type OwnAccess } from "../past/last-access.js";
import { SeenParents, THOROUGH } from "../past/seen-parents.js";
import { storedRights } from "../past/stored-rights.js";
import { narrowedRollbacks } from "./privacy/rollbacks.js";

/**
 * The most revisions that are searched for a directory's rights. They are nearly always in one of the newest two,
 * unless a file has used the directory's name since.
 */
const REVISIONS_MAX = 64;
/** The most attempts of `withRecordedParents`. It retries when a concurrent call has created one of the parents. */
const ATTEMPTS_MAX = 16;
const precondition = { etag: undefined, ifRevision: undefined };

/** The mode and the rights that were last recorded for directories. `wanted` are paths that the caller brings back. */
export class RecordedParents {
  private readonly seen: SeenParents;

  constructor(
    private readonly parts: PastParts,
    wanted?: readonly FilePath[],
  ) {
    this.seen = new SeenParents(parts, Number.POSITIVE_INFINITY, THOROUGH, wanted);
  }

  /** Undefined if there are none. */
  async at(path: FilePath): Promise<OwnAccess | undefined> {
    const seen = await this.seen.at(path);
    return await lastAccessOf(this.parts.archive.manifests, path, await ownAccessOf(this.parts.revisions, path), seen);
  }

  /** As `at`, for the step of a plan. */
  async storedAt(path: FilePath) {
    const last = await this.at(path);
    return last && { mode: last.mode, rights: storedRights(last.rights) };
  }
}

/** The mode and rights in the newest revision of a directory that has them. */
async function ownAccessOf(revisions: PastParts["revisions"], path: FilePath): Promise<OwnAccess | undefined> {
  let count = 0;
  for await (const { record } of revisions.back(path, await revisions.head(path))) {
    const change = changeOf(record, path);
    if (change && (change.kind === "MAKE_DIRECTORY" || change.directoryMode))
      return { mode: change.directoryMode, rights: change.directoryRights, timeMs: record.timeMs };
    if (++count === REVISIONS_MAX) break;
  }
  return undefined;
}

/**
 * Calls `submit` with `intents`, plus intents that recreate the missing parents of rollbacks with their last recorded
 * rights. A file gets a narrower mode if its directories admit more users than they did while it was there. `warnings`
 * names those files, and the parents whose rights are unknown.
 */
export async function withRecordedParents<Result>(
  parts: PastParts,
  intents: readonly Intent[],
  submit: (all: readonly Intent[]) => Promise<Result>,
): Promise<[result: Result, warnings: string[]]> {
  const wanted = intents.flatMap(({ kind, path }) => (kind === "ROLLBACK" ? path : []));
  const recorded = new RecordedParents(parts, wanted);
  for (let attempt = 1; ; attempt++) {
    const seen = new Set(intents.map(({ path }) => path));
    const parents: Intent[] = [];
    const warnings = new Warnings();
    for (const each of wanted) {
      const missing: FilePath[] = [];
      for (const path of ancestorsOf(each)) {
        if (seen.size === seen.add(path).size || (await parts.files.peek(path))) break;
        missing.unshift(path);
      }
      for (const path of missing) {
        const last = await recorded.at(path);
        if (!last) warnings.add(`${path} ${UNKNOWN_RIGHTS}.`);
        const made = { path, source: undefined, createOnly: true, isParent: true, precondition };
        parents.push({ ...made, kind: "MAKE_DIRECTORY", mode: last?.mode ?? CLOSED_MODE, rights: last?.rights });
      }
    }
    const guarded = await narrowedRollbacks(parts, intents, parents, warnings);
    try {
      return [await submit([...guarded, ...parents]), warnings.sentences];
    } catch (error) {
      const isMade = error instanceof AlreadyExistsError && parents.some(({ path }) => path === error.metadata.path);
      if (!isMade || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}
