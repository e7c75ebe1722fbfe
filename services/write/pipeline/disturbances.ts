/**
 * A change that finds one of its files changed at its last check is aborted, and begins again as a new operation. That
 * one checks the preconditions anew, and stores the other program's content as a revision. After `DISTURBANCES_MAX`
 * such attempts, a change without a condition is forced (`isForced`), unless it has to leave the file to its writer.
 */
import { ChangedMeanwhileError } from "../../errors/index.js";
import {
  DISTURBANCES_MAX,
  hasCondition,
  type Intent,
  isForced,
  type Operation,
} from "../../model/operation-request.js";
import type { Expected } from "../../storage/protocol/expected.js";
import type { Base } from "./base.js";
import { MAY_NOT_WRITE } from "./in-place/restart-append.js";
import type { Staged } from "./staged.js";
import { isLoneAppend, yieldsToWriters } from "./writers.js";

/** The file has changed during each read of its backup, so that a further backup would be outdated as well. */
export class RestlessError extends ChangedMeanwhileError {}

/** A file without a condition has changed during a large transaction, whose next attempt stores that content. */
export class DisturbedError extends ChangedMeanwhileError {}

export const isUpload = ({ source }: Intent): boolean => source?.from === "upload";

export const disturbancesOf = (intents: readonly Intent[]): number => intents[0]?.disturbances ?? 0;

/** An upload has to be copied for the next attempt, which is not worthwhile if its condition will fail. */
export const beginsAgain = (intents: readonly Intent[]): boolean =>
  disturbancesOf(intents) < DISTURBANCES_MAX && !intents.some((intent) => isUpload(intent) && hasCondition(intent));

/** Which writers keep the change from replacing a file (writers.ts). */
function writersMindedBy(intent: Intent, operation: Operation): Expected["yieldsTo"] {
  const { kind, obstacle } = intent;
  if (kind === "ATTRIBUTES" || obstacle === MAY_NOT_WRITE) return "possible";
  if (kind === "APPEND") return isLoneAppend(operation) && !obstacle ? "possible" : "known";
  return yieldsToWriters(intent, operation) ? "known" : undefined;
}

/** What the commit must find at the paths whose files the operation replaces, deletes or creates. */
export function expectedOf(operation: Operation, { paths }: Base, { files }: Staged, isLocal: boolean): Expected[] {
  const movedInodes = new Map<string, bigint>();
  for (const file of files)
    if (file?.base.intent.source?.from === "path") movedInodes.set(file.base.intent.source.path, file.inode);
  return paths.flatMap(({ intent, stat, content, isYoung }, part): Expected | [] => {
    const { path, kind, inPlace } = intent;
    if (inPlace || kind.endsWith("_DIRECTORY")) return [];
    const staysInPlace = stat !== undefined && files[part]?.inode === stat.inode && kind === "ATTRIBUTES";
    // A new time would hide a write that has kept the size.
    const keepsInode = staysInPlace ? intent.mtimeNs === "keep" : stat && movedInodes.get(path) === stat.inode;
    const yieldsTo = stat?.type === "file" && !staysInPlace ? writersMindedBy(intent, operation) : undefined;
    const forces = isForced(intent) && !yieldsTo;
    return {
      path,
      stat,
      ...(isYoung && content && !keepsInode && !forces && { sha256: content.sha256 }),
      ...(keepsInode && { keepsInode }),
      // On a network volume the question takes round trips, so it is asked only once, before the backup.
      ...(isLocal && yieldsTo && { yieldsTo }),
      ...(forces && { isForced: true }),
    };
  });
}
