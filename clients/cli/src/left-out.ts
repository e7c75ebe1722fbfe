import { isReason, type LeftOutEntry } from "@safefile/client";
import { type LeftOut, typeOf } from "@safefile/client/internal/sync/left-out";
import { spelled } from "#services/model/paths/spelling.js";
import type { CommandContext } from "./command-context.js";
import { shownName, textOfName } from "./names.js";

export { type LeftOut, leftOutOf, relativeOfLeftOut } from "@safefile/client/internal/sync/left-out";

/** The JSON form of an entry that a listing omits. `name` is a string, or base64 if it is not UTF-8. */
export function leftOutDocument(entry: LeftOutEntry) {
  const text = textOfName(entry.name);
  return {
    event: "left_out",
    directory: entry.directory,
    name: text ?? { base64: Buffer.from(entry.name).toString("base64") },
    type: typeOf(entry.type),
    reason: entry.reason,
    ...(entry.unreadable && { unreadable: true }),
  };
}

/** The entry as one line for people. */
export function leftOutLine({ path, type, reason }: LeftOut): string {
  const below = type === "directory" ? " with all below it" : "";
  return `${path}: left out${below}: ${reason}`;
}

/** The last line of a command that left something out. */
export function leftOutSentence(entries: number): string {
  return `${entries} ${entries === 1 ? "entry was" : "entries were"} left out, named above with the reason.`;
}

/**
 * The entries that the service omits from the listing of a directory. Undefined if the directory holds more than
 * `entriesMax` entries.
 */
export async function leftOutIn(
  { client, signal }: CommandContext,
  directory: string,
  entriesMax = Number.POSITIVE_INFINITY,
): Promise<LeftOutEntry[] | undefined> {
  const found: LeftOutEntry[] = [];
  let entries = 0;
  for await (const _ of client.list(directory, { signal, onLeftOut: (entry) => void found.push(entry) })) {
    entries++;
    if (entries > entriesMax) return undefined;
  }
  return found;
}

/**
 * Finds an entry that exists but has no valid path, for example because the path is too long. The service reports such
 * entries separately, as "left out" of their directory's listing. If `refusal` says that `path` is missing or invalid,
 * this returns the left-out entry that `path` refers to, provided that exactly one matches.
 */
export async function nameless(
  context: CommandContext,
  path: string,
  refusal: unknown,
): Promise<LeftOutEntry | undefined> {
  if (!isReason(refusal, "PATH_NOT_FOUND") && !isReason(refusal, "PATH_INVALID")) return undefined;
  const at = path.lastIndexOf("/");
  const entries = await leftOutIn(context, path.slice(0, Math.max(0, at))).catch(() => undefined);
  const found = entries?.filter(({ name }) => isMeant(name, path.slice(at + 1))) ?? [];
  return found.length === 1 ? found[0] : undefined;
}

/**
 * Whether the user's input `typed` refers to the raw file name `name`. The user may type the name in NFC, with the
 * escapes of volume paths, or as this command prints it, such as `$'a\xff'`. The last form is also accepted as `a\xff`,
 * and as `$a\xff`, which is what a shell without `$'…'` quoting makes of it.
 */
export function isMeant(name: Uint8Array, typed: string): boolean {
  const shown = shownName(name);
  const escaped = shown.startsWith("$'") ? [shown, `$${shown.slice(2, -1)}`, shown.slice(2, -1)] : [];
  return [Buffer.from(name).toString().normalize("NFC"), spelled(name), ...escaped].includes(typed);
}
