/**
 * Lets a replica that is not root change entries in read-only directories that it owns. An *override* makes such a
 * directory writable for a moment. A *recovery note* on disk has the original mode, in case the replica crashes.
 */
import { randomUUID } from "node:crypto";
import fs, { constants } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { meaningOf } from "../errors/errno.js";
import { eachOf } from "../model/async/each.js";
import { Serial } from "../model/async/serial.js";
import { keepsSetgid } from "./capabilities.js";
import { askServer, assertWritable } from "./native.js";
import { isOverridden, MARKS, OWNER_WRITES } from "./overridden-mode.js";
import { fsync, pool } from "./pool.js";
import { stallDetector } from "./stall-detector.js";
import { volumeUser } from "./user.js";
import { codeOf, ignoreNotPlain, succeeded, unless, type Volume } from "./volume.js";

/** The directory below `.safefile/` for the recovery notes of mode overrides. */
export const LIFTED = "lifted";
/**
 * How often a call is attempted under an override. An attempt fails if another replica restores the mode first. A
 * network cache may then show the directory as writable for another second, so many attempts can be needed.
 */
const ATTEMPTS_MAX = 50;
const PAUSE_MS_MAX = 100;
/** After this time, another replica's note counts as abandoned. A running replica removes its notes within seconds. */
const ABANDONED_MS = 60_000;
const PARALLEL = 4;
const BITS = 0o7777;
const OWNER_SEARCHES = 0o100;
/** Errors that mean that a directory is no longer at the path in its note, or now belongs to another user. */
const OUT_OF_REACH = ["ENOENT", "ENOTDIR", "ESTALE", "EACCES", "EPERM"];

/** A path in the served tree, or with a leading slash a path below `.safefile/`. */
export type DirectoryPath = string;

/** A directory that a call must write. `places` has its path, or its old and new path if the call renames it. */
export interface Needed {
  readonly fd: number;
  readonly places: readonly DirectoryPath[];
}

/** The recovery note of an override. `mode` is the original mode, and `lifted` the temporary one. */
interface Note {
  readonly places: readonly DirectoryPath[];
  readonly mode: number;
  readonly lifted: number;
}

/** Counts the calls of this process that share one directory's override. The last one restores the mode. */
interface Users {
  count: number;
  /** Serializes overrides, restorations and other changes of the mode. */
  readonly turns: Serial;
  /** Set if this process has overridden the mode. */
  note?: Note | undefined;
}

const statOf = promisify(fs.stat);
const pathOf = (fd: number): string => `/proc/self/fd/${fd}`;

async function modeAndOwnerOf(fd: number): Promise<{ inode: bigint; mode: number; uid: number; gid: number }> {
  await askServer(`${pathOf(fd)}/.`);
  const { ino, mode, uid, gid } = await stallDetector.watch(statOf(pathOf(fd), { bigint: true }));
  return { inode: ino, mode: Number(mode), uid: Number(uid), gid: Number(gid) };
}

/** Whether this process owns the read-only directory, and can override its mode and restore it exactly. */
export async function canOverrideMode(fd: number, isEntered = true): Promise<boolean> {
  const { mode, uid, gid } = await modeAndOwnerOf(fd);
  if (uid !== volumeUser().uid || (isEntered && !(mode & OWNER_SEARCHES))) return false;
  return isOverridden(mode) || (!(mode & OWNER_WRITES) && keepsSetgid({ mode, gid }));
}

/**
 * Temporarily makes read-only directories writable. A call gets here only after EACCES, so writable directories pay
 * nothing. The steps:
 *
 * 1. Durably write a recovery note with the directory's path, its mode and the temporary mode.
 * 2. With one chmod, add the owner's write bit and two marker bits, setuid and sticky: 0555 becomes 5755.
 * 3. Retry the call.
 * 4. Restore the mode, unless it is no longer the temporary one. Overlapping calls of a replica share an override.
 * 5. In the background, fsync the directory and remove the note. Until then, later overrides reuse the note.
 *
 * Invariant: the temporary mode is neither recorded nor left behind. docs/internals/read-only-directories.md has the
 * exceptions.
 *
 * - Every `Stat` and `DirectoryRights` reports a directory with both marker bits as read-only (overridden-mode.ts), so
 *   concurrent captures, moves and listings need neither a lock nor the note.
 * - Any replica may restore the mode at any time. Another replica's call then fails, and it overrides the mode again,
 *   up to ATTEMPTS_MAX times.
 * - For crash recovery, each replica periodically restores the modes in the notes of all others, and removes a note
 *   that it has seen for a minute.
 * - If chmod would clear the setgid bit, because the user is not in the directory's group, there is no override, and
 *   the change is refused before its commit.
 */
export class ModeOverrides {
  private readonly users = new Map<bigint, Users>();
  /** This process's notes, by their text. A note is reused for later overrides until `restoreModes` removes it. */
  private readonly notes = new Map<string, { name: string; written: Promise<void>; uses: number }>();
  /** When `restoreModes` first saw the notes of others. */
  private seenMs = new Map<string, number>();
  private marks: number | undefined;

  constructor(
    private readonly volume: Volume,
    private readonly open: (directoryPath: DirectoryPath) => Promise<number>,
  ) {}

  /** Repeats a call that has failed with `refusal`, while the `needed` directories are writable. */
  async repeat(refusal: unknown, needed: readonly Needed[], call: () => Promise<void>): Promise<void> {
    const closed: Needed[] = [];
    for (const each of needed) {
      // Test `canOverrideMode` before writability. A directory may be writable only through another replica's override,
      // which can end at any moment. `canOverrideMode` is true in that case too, so the retry loop covers it.
      if (await canOverrideMode(each.fd, each.places.length === 1)) closed.push(each);
      else if (!(await succeeded(assertWritable(pathOf(each.fd)), ["EACCES"]))) throw refusal;
    }
    // No directory needs an override: a user or a restore may have made it writable since the refusal.
    if (closed.length === 0) return await call();
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
      {
        await using overridden = new AsyncDisposableStack();
        for (const each of closed) await this.makeWritable(each, overridden);
        if (await succeeded(call(), ["EACCES"])) return;
      }
      await sleep(Math.random() * Math.min(PAUSE_MS_MAX, 2 ** attempt));
    }
    throw refusal;
  }

  /** Runs `call`, which sets the mode of a directory, serialized with this process's overrides of it. */
  async between(fd: number, call: () => Promise<void>): Promise<void> {
    const users = this.users.size > 0 ? this.users.get((await modeAndOwnerOf(fd)).inode) : undefined;
    await (users ? users.turns.run(call) : call());
  }

  private async makeWritable({ fd, places }: Needed, until: AsyncDisposableStack): Promise<void> {
    const { inode } = await modeAndOwnerOf(fd);
    const users = this.users.get(inode) ?? { count: 0, turns: new Serial() };
    this.users.set(inode, users);
    users.count += 1;
    until.defer(() =>
      users.turns.run(async () => {
        if (--users.count > 0) return;
        // A failure to restore must not change the call's result. The note stays, and `restoreModes` tries again.
        await this.lowerOwn(fd, users).catch(() => undefined);
        if (users.count === 0) this.users.delete(inode);
      }),
    );
    await users.turns.run(async () => {
      const mode = (await modeAndOwnerOf(fd)).mode & BITS;
      if (mode & OWNER_WRITES) return;
      const note = { places, mode, lifted: mode | OWNER_WRITES | (await this.usableMarks()) };
      await this.write(note);
      if (users.note) this.release(users.note);
      users.note = note;
      // Check again: another program may have changed the mode during the note's fsync.
      if (((await modeAndOwnerOf(fd)).mode & BITS) === mode) await pool.chmod(pathOf(fd), note.lifted);
    });
  }

  private async lowerOwn(fd: number, users: Users): Promise<void> {
    const { note } = users;
    users.note = undefined;
    if (note) await lower(fd, note).finally(() => this.release(note));
  }

  private release(note: Note): void {
    const own = this.notes.get(JSON.stringify(note));
    if (own) own.uses -= 1;
  }

  /**
   * Probes once whether the marker bits can be set. Returns MARKS if so, and 0 if the file system drops them or a
   * sandbox forbids the setuid bit.
   */
  private async usableMarks(): Promise<number> {
    if (this.marks !== undefined) return this.marks;
    const { volume } = this;
    const probe = volume.control(`${LIFTED}/${randomUUID()}`);
    try {
      await succeeded(volume.makeDirectory(volume.control(LIFTED)), ["EEXIST"]);
      await volume.syncDirectory(volume.control("."));
      await volume.makeDirectory(probe);
    } catch (error) {
      ignoreFull(error);
      return this.marks ?? MARKS;
    }
    const isSet = await succeeded(pool.chmod(probe.at, MARKS | 0o700), ["EPERM", "EINVAL", "ENOTSUP"]);
    this.marks = isSet && isOverridden((await stallDetector.watch(statOf(probe.at))).mode) ? MARKS : 0;
    await succeeded(volume.removeDirectory(probe), ["ENOENT"]);
    return this.marks;
  }

  /** Writes a note durably. On a full volume the note is skipped, because deletes must still work there (I20). */
  private async write(note: Note): Promise<void> {
    const text = JSON.stringify(note);
    let own = this.notes.get(text);
    if (!own) {
      const name = randomUUID();
      own = { name, written: this.create(name, text).catch(ignoreFull), uses: 0 };
      this.notes.set(text, own);
    }
    own.uses += 1;
    await own.written.catch((error: unknown) => {
      this.notes.delete(text);
      throw error;
    });
  }

  private async create(name: string, text: string): Promise<void> {
    const { volume } = this;
    await succeeded(volume.makeDirectory(volume.control(LIFTED)), ["EEXIST"]);
    await volume.createWith(volume.control(`${LIFTED}/${name}`), text, true);
    await volume.syncDirectory(volume.control(LIFTED));
  }

  /**
   * Restores the modes in other replicas' notes, and removes finished notes (`Volume.lowerModes`). That is always safe:
   * a running replica that still needs its override sets it again.
   */
  async restoreModes(): Promise<void> {
    const { volume } = this;
    const names = (await volume.list(volume.control(LIFTED))) ?? [];
    const own = new Set([...this.notes.values()].map(({ name }) => name));
    const nowMs = performance.now();
    this.seenMs = new Map(names.flatMap((name) => (own.has(name) ? [] : [[name, this.seenMs.get(name) ?? nowMs]])));
    await eachOf(this.seenMs, PARALLEL, async ([name, sinceMs]) => {
      const note = parse(await volume.readSmall(this.nameOf(name)).catch(ignoreNotPlain));
      // Decide whether to remove the note after restoring its mode. Remove a note without marker bits at once: its
      // override looks like a user's `chmod u+w`, so applying the note again later could undo such a chmod.
      const isOver = nowMs - sinceMs > ABANDONED_MS || (note && !(note.lifted & MARKS));
      await (isOver ? this.end(name, note) : note && this.lowerAll(note, false));
    });
    await this.endOwn();
  }

  /** Removes the notes of this process that no call uses. */
  async endOwn(): Promise<void> {
    await eachOf([...this.notes], PARALLEL, async ([text, { name, uses }]) => {
      if (uses > 0 || this.notes.get(text)?.uses !== 0) return;
      this.notes.delete(text);
      const note = parse(text);
      await this.end(name, note, Boolean(note && note.lifted & MARKS));
    });
  }

  private nameOf(note: string) {
    return this.volume.control(`${LIFTED}/${note}`);
  }

  /** Removes a note, after making the restored mode durable. */
  private async end(name: string, note: Note | undefined, lowers = true): Promise<void> {
    if (note) await this.lowerAll(lowers ? note : { ...note, lifted: -1 }, true);
    if (!(await succeeded(succeeded(this.volume.unlink(this.nameOf(name)), ["ENOENT"]), ["EISDIR"])))
      await succeeded(this.volume.removeDirectory(this.nameOf(name)), ["ENOENT"]);
  }

  private async lowerAll(note: Note, isDurable: boolean): Promise<void> {
    for (const directoryPath of note.places) {
      const fd = await unless(OUT_OF_REACH, this.open(directoryPath)).catch(ignoreNotPlain);
      if (fd === undefined) continue;
      try {
        if (this.users.has((await modeAndOwnerOf(fd)).inode)) continue;
        await lower(fd, note);
        if (isDurable) await flush(fd);
      } catch (error) {
        if (!OUT_OF_REACH.includes(codeOf(error) ?? "")) throw error;
      } finally {
        await pool.close(fd);
      }
    }
  }
}

/** Restores the original mode, unless someone has set another one since the override. */
async function lower(fd: number, { mode, lifted }: Note): Promise<void> {
  if (((await modeAndOwnerOf(fd)).mode & BITS) === lifted) await pool.chmod(pathOf(fd), mode);
}

async function flush(held: number): Promise<void> {
  const fd = await pool.open(pathOf(held), constants.O_RDONLY | constants.O_DIRECTORY);
  await fsync(fd).finally(() => pool.close(fd));
}

/**
 * Returns undefined for a note that is still being written, or was torn by a power cut. Such a note can be ignored,
 * because the chmod happens only after the note is durable.
 */
function parse(text: string | undefined): Note | undefined {
  try {
    const note = JSON.parse(text ?? "");
    return Array.isArray(note.places) ? note : undefined;
  } catch {
    return undefined;
  }
}

function ignoreFull(error: unknown): void {
  const meaning = meaningOf(codeOf(error) ?? "");
  if (meaning !== "full" && meaning !== "quota") throw error;
}
