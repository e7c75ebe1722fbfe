import { setTimeout as sleep } from "node:timers/promises";
import { baseNameOf, type FilePath, parentOf } from "../../model/path.js";
import { pool } from "../pool.js";
import { codeOf, unless, type Volume } from "../volume.js";

/** The client's copy of a file's attributes lasts for up to two ticks of its clock, which counts seconds. */
const FORGET_MS_MAX = 3_000;
const FORGET_STEP_MS = 20;

/**
 * Detects stale names that a rename on another host has left in this host's cache (`Volume.keepsOldNames`). The
 * GlusterFS client answers a lookup from its cache while the inode's attributes are fresh, and each use of the new name
 * refreshes them. Listings are correct, so a name that stat finds but no listing has is suspect. Listings are cached:
 * use one instance per piece of work.
 */
export class OldNames {
  private readonly listings = new Map<string, Promise<ReadonlySet<string> | undefined>>();

  constructor(private readonly volume: Pick<Volume, "keepsOldNames" | "listLive" | "locate" | "control">) {}

  /** Whether the name, or that of a directory above it, is in no listing. */
  async has(path: FilePath | ""): Promise<boolean> {
    return (await this.unlisted(path)) !== undefined;
  }

  /** For a path that a stat has found. Returns true if the name was stale, and has now been evicted from the cache. */
  async drop(path: FilePath): Promise<boolean> {
    const old = await this.unlisted(path);
    if (old === undefined) return false;
    const untilMs = performance.now() + FORGET_MS_MAX;
    for (; performance.now() < untilMs; await sleep(FORGET_STEP_MS)) if (!(await this.isFound(old))) return true;
    // The name really exists: it was created after the cached listing.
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
   * Forces a lookup that bypasses the kernel's cache, by using the name as the target of link(2). No link is created,
   * because the source is a directory. Once the lookup reaches the server, kernel and client drop a stale name.
   */
  private async isFound(path: FilePath): Promise<boolean> {
    await using live = await unless(["ENOENT", "ENOTDIR"], this.volume.locate(path));
    return live !== undefined && (await pool.link(this.volume.control("").at, live.at).catch(codeOf)) === "EEXIST";
  }

  /** Undefined for a directory that cannot be listed. That proves nothing, and the walk reports it. */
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
