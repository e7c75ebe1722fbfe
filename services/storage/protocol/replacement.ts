/**
 * Gives a committed file its live name without destroying what another program has written there. It is too late to
 * make a revision of that, so it is kept in `found/`, and an incident names it (I4).
 */
import { ulid } from "ulid";
import { hasContent } from "../../model/link.js";
import type { OperationId } from "../../model/operation.js";
import { type FilePath, pathHash } from "../../model/paths/path.js";
import { linkOnce } from "../../volume/network/repeats.js";
import { isUnwritten } from "../../volume/unchanged.js";
import {
  codeOf,
  type HeldFile,
  holding,
  type Name,
  NO_VACANT_RENAME,
  type Stat,
  succeeded,
  unless,
  type Volume,
  vacant,
} from "../../volume/volume.js";
import { copyBytes } from "./copy-bytes.js";
import { type DoubtError, FOUND, makeFound, SetAsideError } from "./found.js";
import { hold } from "./hold.js";
import { NO_LINK } from "./moved-files.js";

/** The replacement or deletion of one live file. */
export interface Replacement {
  readonly volume: Volume;
  readonly operation: OperationId;
  readonly path: FilePath;
  report(error: DoubtError): void;
}

/** How often another program may create and remove the file between two calls. */
export const ATTEMPTS_MAX = 16;

/** Ends a publication after `ATTEMPTS_MAX`. The change stays committed and staged, and is published later. */
export const busyError = (): Error =>
  Object.assign(new Error("EBUSY: another program changes it again and again"), { code: "EBUSY" });

/** A unique name: a failed attempt removes its own, and must not remove that of a concurrent one. */
const keptName = (path: FilePath): string => `${FOUND}/${ulid()}.${pathHash(path)}`;

export function reportKept({ operation, path, report }: Replacement, kept: string): void {
  const event = `Another program wrote ${JSON.stringify(path)} before the change ${operation} was published there.`;
  report(new SetAsideError(`${event} What it wrote is no revision, and is kept in .safefile/${kept}.`));
}

/** Moves `staged` to `live`, where nothing was found. False if something is there by now. Throws as a rename does. */
export function placeNew(volume: Volume, staged: Name, live: Name): Promise<boolean> {
  const place = async (): Promise<void> => {
    if (volume.kind === "local" && (await succeeded(volume.rename(staged, vacant(live)), NO_VACANT_RENAME))) return;
    // A link replaces nothing either.
    if (await succeeded(volume.link(staged, live), NO_LINK)) await succeeded(volume.unlink(staged), ["ENOENT"]);
    else await volume.rename(staged, live);
  };
  return succeeded(place(), ["EEXIST"]);
}

/**
 * Renames `staged` over the file with the stat `before`. It keeps the file that it has replaced, if that was written or
 * put there since, unless it is the inode `kept`, which has a name in `found/` already. Without `before`, it keeps any.
 */
export async function replaceHeld(replacement: Replacement, staged: Name, live: Name, before?: Stat, kept?: bigint) {
  const { volume, operation } = replacement;
  let found = await hold(volume, live, operation);
  // Some editors move the old file away before they create the new one.
  for (let attempt = 0; !found && volume.kind === "local"; attempt++) {
    if (attempt === ATTEMPTS_MAX) throw busyError();
    if (await placeNew(volume, staged, live)) return;
    found = await hold(volume, live, operation);
  }
  await using held = found;
  try {
    await volume.rename(staged, holding(live, held));
  } catch (error) {
    // The rename may have succeeded despite the error. After ENOENT it may be another publisher's, who checks.
    if (held && codeOf(error) !== "ENOENT" && (await volume.stat(live))?.inode !== before?.inode)
      await keepIfWritten(replacement, held, before, kept);
    throw error;
  }
  if (held) await keepIfWritten(replacement, held, before, kept);
}

/**
 * As `replaceHeld`, for a file whose content the history lacks. The file is not moved to `found/`, because this replica
 * could stall before that move, and then take a newer revision from the path (I3).
 */
export async function replaceUnknown(replacement: Replacement, staged: Name, live: Name, before: Stat): Promise<void> {
  const { volume, path } = replacement;
  await makeFound(volume);
  const kept = keptName(path);
  const name = volume.control(kept);
  // The kernel refuses a link to another user's file that the service may not write.
  const isLinked = await succeeded(linkOnce(volume, live, name), NO_LINK);
  if (!isLinked) await copyLive(volume, live, before, name);
  try {
    await volume.syncDirectory(volume.control(FOUND));
    // A link has the later writes, too.
    const linked = isLinked ? await volume.stat(name) : undefined;
    await replaceHeld(replacement, staged, live, before, linked?.inode);
  } catch (error) {
    // The rename may have succeeded despite the error. The copy goes only if its file is still at the path.
    const inode = isLinked ? (await volume.stat(name))?.inode : before.inode;
    if ((await volume.stat(live))?.inode === inode) await volume.unlink(name);
    else reportKept(replacement, kept);
    throw error;
  }
  reportKept(replacement, kept);
}

async function copyLive(volume: Volume, live: Name, before: Stat, name: Name): Promise<void> {
  const target = before.type === "symlink" ? await volume.readLink(live) : undefined;
  if (target) return void (await volume.makeLink(name, target, before));
  await using source = await volume.openFollowed(live);
  try {
    await using copy = await volume.create(name);
    await copyBytes(source, before.sizeBytes, copy);
  } catch (error) {
    await volume.unlink(name).catch(() => undefined);
    throw error;
  }
}

/**
 * Copies a replaced file or link to `found/` if it differs from `before`, and is not the inode `kept`. It never throws:
 * the change has committed, and the file has no name by which to try again.
 */
export async function keepIfWritten(replacement: Replacement, held: HeldFile, before?: Stat, kept?: bigint) {
  const { volume, operation, path, report } = replacement;
  let isWritten = false;
  try {
    const now = await unless(["ENOENT", "ESTALE"], held.stat());
    isWritten = hasContent(now?.type) && now?.inode !== kept && !isUnwritten(before, now);
    if (!now || !isWritten) return;
    await makeFound(volume);
    const name = keptName(path);
    await using copy = now.type === "file" ? await volume.create(volume.control(name)) : undefined;
    if (copy) await copyBytes(held, now.sizeBytes, copy);
    else if (held.readLink) await volume.makeLink(volume.control(name), await held.readLink(), now);
    else return;
    await volume.syncDirectory(volume.control(FOUND));
    reportKept(replacement, name);
  } catch (cause) {
    const event = `Another program ${isWritten ? "wrote" : "may have written"} ${JSON.stringify(path)} just as the change ${operation} replaced it.`;
    const result = `The volume failed (${codeOf(cause) ?? "no error code"}), so that write is not kept. Have the program write it again.`;
    report(new SetAsideError(`${event} ${result}`, { cause }));
  }
}
