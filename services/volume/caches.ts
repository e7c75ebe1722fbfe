import { dirname } from "node:path";
import type { FileCalls } from "./calls.js";
import { release } from "./handle.js";
import { askForFile, askServer, OPEN_PLAIN, statxAtServer } from "./native.js";
import { fsync, pool } from "./pool.js";
import { statAt } from "./survey.js";
import { codeOf, type Stat } from "./volume.js";

/** Types of file systems in statfs(2). */
const FUSE = 0x65735546;
const CEPH = 0x00c36400;

/** The directory that the service holds open, below which its names are. */
const DESCRIPTOR = /^\/proc\/self\/fd\/\d+$/;

/** The calls by name, but for `lstat` and `readdir`, before which the server is always asked. */
const BY_NAME = ["open", "chmod", "utimes", "rename", "link", "unlink", "mkdir", "rmdir"] as const;

/**
 * Gets past what the client of a network file system remembers of names and attributes. Where the server tells its
 * clients what has changed, as with CephFS, the calls cost little and change nothing.
 *
 * - An NFS client trusts what it knows of a directory for up to a minute, and of a missing name as long.
 * - GlusterFS shows a file that another host has replaced or removed for a second. New names and listings are right.
 */
export class Caches {
  /** Whether names are cached as long as their directory seems unchanged, as NFS does. */
  private readonly followDirectories: boolean;
  /** Whether an opened file may still have the size of an earlier look, as on GlusterFS. */
  readonly holdsSizes: boolean;

  constructor(type: number, isCephFs: boolean) {
    this.holdsSizes = type === FUSE && !isCephFs;
    this.followDirectories = type !== FUSE && type !== CEPH;
  }

  /** Before a look at the entries of a directory of the service. */
  async beforeList(directory: string): Promise<void> {
    if (this.followDirectories) await askFor(directory);
  }

  /** Before a look at the entries of the live directory `path` below `root`; "" is the root. */
  async beforeListLive(root: string, path: string): Promise<void> {
    if (this.followDirectories) await (path === "" ? askFor(root) : this.refresh(root, path));
  }

  /** Before a look at a name of the service. `isSibling` says that a name in the same directory has just been asked for. */
  async beforeStat(name: string, isSibling = false): Promise<void> {
    if (!this.followDirectories) return;
    if (!isSibling) await askFor(dirname(name));
    await askServer(name);
  }

  /** The attributes that the server has now for a file that is open for reading. Undefined after any failure. */
  async statOpen(fd: number): Promise<Stat | undefined> {
    // As in `askForAttributes`.
    if (
      this.holdsSizes &&
      !(await fsync(fd).then(
        () => true,
        () => false,
      ))
    )
      return undefined;
    const found = await statxAtServer(fd);
    return found && statAt(found, 0);
  }

  /**
   * Repeats a call once if it misses a name below the open directory `control`. Another host may have made the name since
   * this one saw it missing, or made its directory again: a server that still holds the removed one answers ENOENT for
   * it, not ESTALE. A call whose source is a live file is not repeated: another program may have put a new one there.
   */
  pastMissing(calls: FileCalls, control: number): FileCalls {
    if (!this.followDirectories) return calls;
    const isOwn = (name: unknown): name is string =>
      typeof name === "string" && name.startsWith(`/proc/self/fd/${control}/`);
    const repeated = BY_NAME.map((call) => [
      call,
      async (...values: unknown[]) => {
        try {
          return await Reflect.apply(calls[call], calls, values);
        } catch (error) {
          if (codeOf(error) !== "ENOENT" || !isOwn(values[0])) throw error;
          for (const name of values.filter(isOwn)) await this.beforeStat(name);
          return await Reflect.apply(calls[call], calls, values);
        }
      },
    ]);
    return { ...calls, ...Object.fromEntries(repeated) };
  }

  /** Before another look at the live path `path` below `root`, which another host may have changed. */
  async refresh(root: string, path: string): Promise<void> {
    let at = root;
    for (const name of path.split("/")) {
      await this.beforeList(at);
      at += `/${name}`;
      await askForFile(at);
    }
    if (!this.followDirectories) await askForAttributes(at);
    await askServer(at);
  }
}

/** Asks for a directory. The client may remember a removed one, or that it is missing, so the one above is asked for first then. */
async function askFor(directory: string): Promise<void> {
  if ((await askServer(`${directory}/.`)) || DESCRIPTOR.test(directory)) return;
  await askFor(dirname(directory));
  await askServer(`${directory}/.`);
}

/**
 * GlusterFS may show attributes that a file had a second ago. The reply to a flush brings those of the moment, and there
 * is nothing to flush through a file that was opened for reading.
 */
async function askForAttributes(path: string): Promise<void> {
  const fd = await pool.open(path, OPEN_PLAIN).catch(() => undefined);
  if (fd === undefined) return;
  await fsync(fd).catch(() => undefined);
  await release(pool, fd);
}
