import { LimitExceededError } from "../../errors/index.js";
import { LONG_LISTS_BYTES_MAX, longListBytesOf } from "../../model/patterns/long-excludes.js";
import type { ApiDependencies } from "../dependencies.js";

/**
 * Checks the *long lists* (.gitignore files over 16 KiB) among excludes that are about to be stored. Throws if the long
 * lists of all schedules together would exceed their size limit.
 */
export async function admitLongLists(on: ApiDependencies, asked: { readonly exclude: readonly string[] }) {
  if (longListBytesOf([asked]) === 0) return;
  const stored = await on.schedules.withLongLists();
  if (longListBytesOf([...stored, asked]) <= Math.max(LONG_LISTS_BYTES_MAX, longListBytesOf(stored))) return;
  throw new LimitExceededError({
    field: "exclude",
    limit: `${LONG_LISTS_BYTES_MAX} compressed bytes for the different exclude files of all schedules`,
    advice: "remove schedules that have another long exclude file",
  });
}
