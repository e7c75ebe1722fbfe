/** What the log says about a start that has failed: the cause and the remedy, and no stack. */

import path from "node:path";
import { ListenError } from "../api/grpc/listen-error.js";
import { NoCallerError } from "../api/grpc/local-user.js";
import { NamedFileError } from "../config/named-files.js";
import { exitCodeOf } from "../config/refused-start.js";
import { ManifestLostError } from "../history/manifest/witness.js";
import { PackKeyError } from "../history/store/locked-packs.js";
import { NewVolumeRefusedError } from "../mirror/lost-volume.js";
import { EXIT_FAILED, EXIT_LEFT } from "../model/exit-codes.js";
import { shellWord } from "../model/paths/shown-name.js";
import { repairAdvice, unreadableAdvice } from "../model/repair-advice.js";
import { RedisSettingError } from "../redis/examination.js";
import { segmentName } from "../storage/journal/position.js";
import { JournalCorruptError } from "../storage/journal/reader.js";
import { FormatDamagedError, FormatError, UnfinishedRebuildError } from "../storage/protocol/format.js";
import { isDamage } from "../storage/protocol/heads.js";
import { UnfinishedRepairError } from "../storage/recovery/repair-mark.js";
import { isDenied } from "../volume/denied.js";
import { CONTROL } from "../volume/root.js";
import { findForeignControl } from "../volume/store/control-owner.js";
import { unreadableFileOf } from "../volume/unreadable.js";
import { HistoryRootError, VolumeRefusedError } from "../volume/volume.js";

export interface Refusal {
  /** The log message. The other fields, except the exit `code`, are logged with it. */
  readonly what: string;
  readonly code: number;
  readonly error: string;
  readonly file?: string | undefined;
  readonly advice?: string | undefined;
}

/**
 * The known causes of a refused start. Each row has the error class, the log message, and whether to advise `repair`.
 */
const REFUSALS = [
  [HistoryRootError, "the history root cannot be used", false],
  [VolumeRefusedError, "volumeRoot cannot be used", false],
  [NewVolumeRefusedError, "no new volume was started", false],
  [UnfinishedRebuildError, "a rebuild has not ended", false],
  [FormatDamagedError, "volumeRoot cannot be used", true],
  [FormatError, "volumeRoot cannot be used", false],
  [UnfinishedRepairError, "a repair has not ended", true],
  [ListenError, "listen cannot be used", false],
  [NoCallerError, "no caller could be admitted", false],
  [NamedFileError, "a file of the settings cannot be used", false],
  [ManifestLostError, "the manifest is lost", true],
  [PackKeyError, "packKeyFile cannot be used", false],
  [RedisSettingError, "Redis cannot be used as it is set", false],
] as const;

/** The message of an error, with that of its cause. */
export function causeOf(error: unknown): string {
  const { message, cause } = error instanceof Error ? error : new Error(String(error));
  return cause instanceof Error ? `${message} (${cause.message})` : message;
}

/** Describes a known cause of a failed start; undefined for an unexpected error. */
export function refusalOf(error: unknown, root: string, historyRoot?: string): Refusal | undefined {
  const advice = repairAdvice(root, historyRoot);
  const [, what, isRepairable] = REFUSALS.find(([type]) => error instanceof type) ?? [];
  if (what) return { what, code: exitCodeOf(error), error: (error as Error).message, ...(isRepairable && { advice }) };
  const unreadable = unreadableFileOf(error);
  // The cause may be an outage, so the exit code lets a supervisor try again.
  if (unreadable)
    return {
      what: "a file of the store cannot be read",
      code: EXIT_LEFT,
      error: causeOf(error),
      file: unreadable,
      advice: unreadableAdvice(unreadable, root, historyRoot),
    };
  if (!isDamage(error)) return undefined;
  const at = error instanceof JournalCorruptError ? error.at : undefined;
  const file = at && `.safefile/${segmentName(at.incarnation, at.segment)}`;
  return { what: "the history is damaged", code: EXIT_FAILED, error: (error as Error).message, file, advice };
}

const hasDeniedCause = (error: unknown): boolean =>
  error instanceof Error && (isDenied(error) || hasDeniedCause(error.cause));

/**
 * Explains a permission error at the start, if `.safefile` contains a file of another user. It advises `chown` instead
 * of a repair, since nothing is damaged. Undefined for other failures.
 */
export async function foreignFileOf(
  error: unknown,
  root: string,
): Promise<Pick<Refusal, "what" | "file" | "advice"> | undefined> {
  const found = hasDeniedCause(error) && (await findForeignControl(root));
  if (!found) return undefined;
  const uid = process.geteuid?.();
  const command = `chown -Rh --from=${found.uid} ${uid} ${shellWord(path.resolve(root, CONTROL))}`;
  return {
    what: "volumeRoot cannot be used",
    file: found.file,
    advice: `${found.file} belongs to user ${found.uid}, and this replica runs as user ${uid}. If that is the replicas' user, run \`${command}\` as root.`,
  };
}

export const failureOf = (error: unknown, root: string, historyRoot?: string): Refusal => ({
  what: "the start has failed",
  code: EXIT_FAILED,
  error: causeOf(error),
  advice: `If files below .safefile are damaged or missing: ${repairAdvice(root, historyRoot)} logLevel debug shows where the start failed.`,
});
