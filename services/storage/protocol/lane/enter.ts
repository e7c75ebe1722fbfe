import { hasEntries } from "../../../model/acl.js";
import type { OperationId } from "../../../model/operation.js";
import { type FilePath, type PathHash, parentOf } from "../../../model/path.js";
import type { Disk, DiskFile, DiskLive } from "../../../volume/disk.js";
import { codeOf } from "../../../volume/volume.js";
import {
  type Baton,
  batonDirectory,
  batonName,
  birthName,
  bornName,
  firstBaton,
  isFinished,
  newestBaton,
  takenAfter,
} from "../baton.js";
import { type Entered, type Entry, type Look, takesDraft } from "./jobs.js";

/** The mode of most files, which then need no call to set it. Only the service may enter a staging directory. */
export const LIKELY_MODE = 0o644;

/** Stages, takes the batons, looks at the live paths and writes the drafts. It ends at a baton whose owner is at work. */
export async function enter<File extends DiskFile, Live extends DiskLive>(
  disk: Disk<File, Live>,
  entry: Entry,
): Promise<Entered<File, Live>> {
  const entered: Entered<File, Live> = { files: [], batons: [], looks: [] };
  try {
    // Staged before a baton is taken: a rival stops the operation by renaming that name (I3).
    if (entry.directory !== undefined) await disk.makeDirectory(disk.control(entry.directory));
    for (const [name, , isFile] of entry.parts) {
      if (!isFile) await disk.makeDirectory(disk.control(name));
      entered.files.push(isFile ? await disk.create(disk.control(name), LIKELY_MODE) : undefined);
    }
    for (const known of entry.batons) {
      const taken = await take(disk, entry.operation, known);
      if (!taken) return entered;
      entered.batons.push(taken);
    }
  } catch (error) {
    return { ...entered, error };
  }
  await lookAndFill(disk, entry, entered);
  return entered;
}

async function lookAndFill(
  disk: Disk,
  { directory, parts }: Entry,
  entered: Entered<DiskFile, DiskLive>,
): Promise<void> {
  const { files, looks } = entered;
  // On a network volume a look may come from a cache, so the stage `backup` needs the name to look again.
  const holdsNames = directory === undefined || disk.kind === "network";
  try {
    for (const [, path, , draft] of parts) {
      const file = files[looks.length];
      const { live, stat } = holdsNames ? await disk.find(path) : { live: undefined, stat: await disk.peek(path) };
      const look: Look<DiskLive> = { live, stat, isChangeable: false, inheritsNothing: false, filled: undefined };
      looks.push(look);
      if (!holdsNames) {
        await disk.dryRun(path);
        look.isChangeable = true;
      }
      if (!draft || !file) continue;
      const parent = stat ? undefined : await disk.rights(parentOf(path) as FilePath);
      look.inheritsNothing = parent !== undefined && !parent.setgid && !hasEntries(parent.defaultAcl);
      if (takesDraft(look)) look.filled = await file.fill(draft.bytes, draft);
    }
    if (!holdsNames) entered.isStillStaged = (await disk.stat(disk.control(directory))) !== undefined;
  } catch {
    // A repeated request must still get its first outcome (I5). The stage that needs the call makes it again.
  }
}

/** Undefined where a rival is at work, which the operation has to resolve. */
async function take(disk: Disk, operation: OperationId, known: Baton | PathHash): Promise<Baton | undefined> {
  const guessed = typeof known !== "string" && (await takeFrom(disk, batonName(known), takenAfter(known, operation)));
  if (guessed) return guessed;
  // A network volume may lose a reply, and needs a flush for a first baton.
  if (disk.kind === "network") return undefined;
  const hash = typeof known === "string" ? known : known.hash;
  const names = await disk.list(disk.control(batonDirectory(hash)));
  if (!names) await makeDirectories(disk, batonDirectory(hash));
  if (!names?.some((name) => name.startsWith(hash))) return await takeFirst(disk, operation, hash);
  const seen = newestBaton(hash, names);
  return seen && isFinished(seen) ? await takeFrom(disk, batonName(seen), takenAfter(seen, operation)) : undefined;
}

async function takeFrom(disk: Disk, name: string, next: Baton): Promise<Baton | undefined> {
  return (await goes(() => disk.rename(disk.control(name), disk.control(batonName(next))), "ENOENT"))
    ? next
    : undefined;
}

/** As `Batons.createFirst`, but the one rename of the single-use file also takes the baton. */
async function takeFirst(disk: Disk, operation: OperationId, hash: PathHash): Promise<Baton | undefined> {
  const name = birthName(operation, hash);
  const own = disk.control(name);
  if (!(await goes(() => disk.createWith(own, name, false), "EEXIST"))) return undefined;
  if (await goes(() => disk.link(own, disk.control(bornName(hash))), "EEXIST"))
    return await takeFrom(disk, name, takenAfter(firstBaton(hash), operation));
  // A survivor may have linked this file already. Then it must stay to become the baton.
  if ((await disk.stat(own))?.links === 1) await goes(() => disk.unlink(own), "ENOENT");
  return undefined;
}

async function makeDirectories(disk: Disk, inner: string): Promise<void> {
  const make = (name: string) => goes(() => disk.makeDirectory(disk.control(name)), "EEXIST");
  if (await goes(() => make(inner), "ENOENT")) return;
  await make(inner.slice(0, inner.lastIndexOf("/")));
  await make(inner);
}

/** As `succeeded`, for a call that may also throw at once. */
async function goes(call: () => unknown, code: string): Promise<boolean> {
  try {
    await call();
    return true;
  } catch (error) {
    if (codeOf(error) === code) return false;
    throw error;
  }
}
