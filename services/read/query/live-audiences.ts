import { LRUCache } from "lru-cache";
import { type Access, type Audience, admitsNew, audienceOf, narrowedMode } from "../../model/attributes/audience.js";
import { accessOf, type DirectoryAccess } from "../../model/attributes/directory-access.js";
import { metadataOf } from "../../model/attributes/file-metadata.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import { ancestorsOf, type FilePath } from "../../model/paths/path.js";
import { volumeUser } from "../../volume/user.js";
import { type EntryType, ignoreNotPlain, unless, type Volume } from "../../volume/volume.js";

const DIRECTORIES_MAX = 4_096;
/** Another program may change a directory during a job, so what was read is used only this long. */
const KEEP_MS = 1_000;

/** Root and the service read everything anyway. */
const privilegedUsers = (): number[] => [0, volumeUser().uid];

/** `admitsNew` on this volume. */
export const hasNewUsers = (audience: Audience, known: readonly Audience[], ...exempt: number[]): boolean =>
  admitsNew(audience, known, [...privilegedUsers(), ...exempt]);

/** `narrowedMode` on this volume; undefined if the entry may keep its mode. */
export function narrowingOf(entry: Access, type: EntryType, above: Audience, known: readonly Audience[]) {
  const mode = narrowedMode({ ...entry, isDirectory: type === "directory" }, above, known, privilegedUsers());
  return mode === entry.mode ? undefined : { wanted: entry.mode, mode };
}

/** The permissions that a directory is about to get, if any. */
export type PlannedAccess = (directory: FilePath) => Promise<Access | undefined> | Access | undefined;

/** Finds who can reach the entries of live directories. The root counts as open, since no change records its mode. */
export class LiveAudiences {
  private readonly found = new LRUCache<FilePath, Promise<DirectoryAccess | undefined>>({
    ...entriesAtMost(DIRECTORIES_MAX),
    ttl: KEEP_MS,
  });

  constructor(private readonly volume: Volume) {}

  /** Undefined if the path is no directory. */
  directory(path: FilePath): Promise<DirectoryAccess | undefined> {
    const found =
      this.found.get(path) ?? unless(["ENOENT", "ENOTDIR"], this.volume.accessOf(path)).catch(ignoreNotPlain);
    this.found.set(path, found);
    return found;
  }

  /** Call it after a directory has changed. */
  forget(): void {
    this.found.clear();
  }

  /** The permissions of the directories above `path`, from `top` down. One that is missing counts as open. */
  async accessesAbove(path: FilePath, planned?: PlannedAccess, top = ""): Promise<Access[]> {
    const all: Access[] = [];
    for (const directory of ancestorsOf(path).reverse()) {
      if (directory.length < top.length) continue;
      const given = await planned?.(directory);
      const live = given ? undefined : await this.directory(directory);
      const access = given ?? (live && accessOf(live));
      if (access) all.push(access);
    }
    return all;
  }

  async above(path: FilePath, planned?: PlannedAccess, top = ""): Promise<Audience> {
    return (await this.accessesAbove(path, planned, top)).flatMap((each) => audienceOf(each));
  }

  /** The permissions of a file, with its ACL; undefined if the path is no file. */
  async file(path: FilePath): Promise<Access | undefined> {
    const found = await unless(["ENOENT"], this.volume.find(path));
    await using live = found?.live;
    if (!live || found?.stat?.type !== "file") return undefined;
    const extended = await unless(["EACCES"], this.volume.extended(live));
    // Without its ACL, the group bits may stand for anybody.
    return extended
      ? metadataOf(found.stat, extended)
      : { ...found.stat, owner: { ...found.stat.owner, gid: UNKNOWN_GID } };
  }
}

/** A group to which any user may belong. */
export const UNKNOWN_GID = -1;
