import { VolumeUnavailableError } from "../../errors/index.js";
import { HistoryDamagedError } from "../../storage/journal/packed.js";
import { PackDamagedError, PackMissingError, PackRefusedError } from "./pack.js";

/** Whether `error` reports a damaged or missing pack. */
export const isPackDamage = (error: unknown): error is PackDamagedError | PackMissingError =>
  error instanceof PackDamagedError || error instanceof PackMissingError;

/**
 * Converts a pack error into the error that the rest of the service handles. Use it only for packs in the current
 * manifest, since it treats a missing pack as damage.
 */
export function fromPack(error: unknown): unknown {
  if (isPackDamage(error)) return new HistoryDamagedError(error.message, { cause: error });
  if (!(error instanceof PackRefusedError)) return error;
  const advice = "give all replicas the same packKeyFile and version";
  return new VolumeUnavailableError(error, `This replica cannot read the history: ${error.message}.`, {}, advice);
}

export function ignorePackDamage(error: unknown): undefined {
  if (!isPackDamage(error)) throw fromPack(error);
  return undefined;
}

/** Calls `ask` for each pack, and returns the first result. An error is thrown only if no other pack has a result. */
export async function firstOf<Pack, T>(packs: readonly Pack[], ask: (pack: Pack) => Promise<T | undefined>) {
  const failures: unknown[] = [];
  for (const pack of packs) {
    const found = await ask(pack).catch((error: unknown) => void failures.push(error));
    if (found) return found;
  }
  if (failures.length > 0) throw failures[0];
  return undefined;
}
