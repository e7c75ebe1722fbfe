import { setTimeout as sleep } from "node:timers/promises";
import { baseNameOf, type FilePath, parentOf } from "../../model/paths/path.js";
import { pool } from "../pool.js";
import { codeOf, unless, type Volume } from "../volume.js";

/**
 * How long to wait for the GlusterFS client to drop a stale name. It caches a file's attributes for up to two seconds.
 */
const FORGET_MS_MAX = 3_000;
const FORGET_STEP_MS = 20;

/**
 * Detects a file's old name that stays in this host's cache after another host has renamed the file.
 *
 * The GlusterFS client answers lookups from its cache while the inode's attributes are fresh. Each use of the new name
 * refreshes those attributes, and so keeps the old name alive. Directory listings are correct, though. So a name is
 * suspect if stat finds it and its directory does not list it.
 *
 * An instance caches its listings, so use a new instance for each task.
 */
export class OldNames {
  private readonly listings = new Map<string, Promise<ReadonlySet<string> | undefined>>();

  constructor(private readonly volume: Pick<Volume, "keepsOldNames" | "listLive" | "locate" | "control">) {}

  /** Whether `path` is suspect: its own name, or that of an ancestor, is missing from its parent's listing. */
  async has(path: FilePath | ""): Promise<boolean> {
    return (await this.unlisted(path)) !== undefined;
  }

  /** Checks a path that a stat has found. Returns true if the name was stale, and is now evicted from the cache. */
  async drop(path: FilePath): Promise<boolean> {
    const old = await this.unlisted(path);
    if (old === undefined) return false;
    const untilMs = performance.now() + FORGET_MS_MAX;
    for (; performance.now() < untilMs; await sleep(FORGET_STEP_MS)) if (!(await this.isFound(old))) return true;
    // The name has outlasted the cache, so it really exists, and was created after the listing. Drop that outdated
    // listing.
    this.listings.delete(parentOf(old));
    return false;
  }

  /** The topmost name on the way to `path` that its directory does not list. */
  private async unlisted(path: FilePath | ""): Promise<FilePath | undefined> {
    if (path === "" || !this.volume.keepsOldNames) return undefined;
    const parent = parentOf(path) as FilePath | "";
    const above = await this.unlisted(parent);
    return above ?? ((await this.namesIn(parent))?.has(baseNameOf(path)) === false ? path : undefined);
  }

  /**
   * Whether `path` exists, by a lookup that bypasses the kernel's cache. link(2) makes such a lookup for its target,
   * and fails with EEXIST if the target exists. No link is ever created, because the source is a directory. Once the
   * lookup reaches the server, the kernel and the client drop a stale name.
   */
  private async isFound(path: FilePath): Promise<boolean> {
    await using live = await unless(["ENOENT", "ENOTDIR"], this.volume.locate(path));
    return live !== undefined && (await pool.link(this.volume.control("").at, live.at).catch(codeOf)) === "EEXIST";
  }

  /**
   * The cached listing of a directory. Undefined if the listing fails. No name in the directory then counts as stale,
   * and the caller's tree walk reports the error.
   */
  private namesIn(directory: FilePath | ""): Promise<ReadonlySet<string> | undefined> {
    const listing =
      this.listings.get(directory) ??
      this.volume.listLive(directory).then(
        (entries) => new Set(entries.map(({ name }) => name)),
        () => undefined,
      );
    this.listings.set(directory, listing);
    return listing;
  }
}
