import { dirname } from "node:path";
import type { FileCalls } from "../calls.js";
import { release } from "../handle.js";
import { askForFile, askServer, OPEN_PLAIN, statxAtServer } from "../native.js";
import { fsync, pool } from "../pool.js";
import { statAt } from "../thread/survey.js";
import { codeOf, type Stat } from "../volume.js";

/** Types of file systems in statfs(2). */
const FUSE = 0x65735546;
const CEPH = 0x00c36400;

/** Matches the path of an open directory descriptor. All of the service's paths start with one. */
const DESCRIPTOR = /^\/proc\/self\/fd\/\d+$/;

/**
 * The calls that `pastMissing` retries after ENOENT. `lstat` and `readdir` need no retry, because their callers always
 * revalidate the cache first.
 */
const BY_NAME = ["open", "chmod", "utimes", "rename", "link", "unlink", "mkdir", "rmdir"] as const;

/**
 * Revalidates the name and attribute caches of a network file system's client. Where the server invalidates those
 * caches itself, as with CephFS, the calls cost little and change nothing.
 *
 * - An NFS client caches a directory's entries, and the absence of a name, for up to a minute.
 * - GlusterFS still shows a file for a second after another host replaces or removes it. Listings are never stale.
 */
export class Caches {
  /** Whether names are cached as long as their directory seems unchanged, as NFS does. */
  private readonly followDirectories: boolean;
  /** Whether a freshly opened file may report a stale cached size, as on GlusterFS. */
  readonly holdsSizes: boolean;
  /** Whether a refused kernel lease shows a writer. NFS and SMB refuse each lease that their server has not granted. */
  readonly hasLocalLeases: boolean;

  constructor(
    type: number,
    readonly isCephFs: boolean,
  ) {
    this.holdsSizes = type === FUSE && !isCephFs;
    this.hasLocalLeases = type === FUSE;
    this.followDirectories = type !== FUSE && type !== CEPH;
  }

  /** Revalidates a directory of the store before it is listed. */
  async beforeList(directory: string): Promise<void> {
    if (this.followDirectories) await askFor(directory);
  }

  /** Revalidates the live directory `path` below `root` before it is listed; "" is the root. */
  async beforeListLive(root: string, path: string): Promise<void> {
    if (this.followDirectories) await (path === "" ? askFor(root) : this.refresh(root, path));
  }

  /** Revalidates a name before a stat. `isSibling` skips its directory, which has just been revalidated. */
  async beforeStat(name: string, isSibling = false): Promise<void> {
    if (!this.followDirectories) return;
    if (!isSibling) await askFor(dirname(name));
    await askServer(name);
  }

  /** The attributes that the server has now for a file that is open for reading. Undefined after any failure. */
  async statOpen(fd: number): Promise<Stat | undefined> {
    // GlusterFS caches attributes for a second. An fsync refreshes them, because its reply carries the current ones.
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
   * Wraps `calls` for names below `control`, the descriptor of `.safefile`. After ENOENT, the wrapper revalidates the
   * name and retries once.
   *
   * ENOENT can be wrong for two reasons. The client may have a stale negative entry. Or another host has recreated the
   * parent directory, and the server has searched the removed one.
   *
   * A call whose source is a user's file is not retried, because another program may have put a new file at that path.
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

  /** Revalidates each component of the live path `path` below `root`, which another host may have changed. */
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

/** Revalidates a directory. If the client has it cached as removed or missing, its parent is revalidated first. */
async function askFor(directory: string): Promise<void> {
  if ((await askServer(`${directory}/.`)) || DESCRIPTOR.test(directory)) return;
  await askFor(dirname(directory));
  await askServer(`${directory}/.`);
}

/**
 * Refreshes the attributes that GlusterFS caches for a second. It uses an fsync, because the server's reply carries the
 * current attributes. The fsync is cheap, since the file is opened read-only.
 */
async function askForAttributes(path: string): Promise<void> {
  const fd = await pool.open(path, OPEN_PLAIN).catch(() => undefined);
  if (fd === undefined) return;
  await fsync(fd).catch(() => undefined);
  await release(pool, fd);
}
