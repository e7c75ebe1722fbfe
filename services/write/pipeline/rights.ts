import { PathNotFoundError } from "../../errors/index.js";
import { type DirectoryRights, NO_ACL, type Permissions, permissionsIn, withMode } from "../../model/acl.js";
import { type Content, specialBitsIn } from "../../model/content.js";
import type { Copied, Intent } from "../../model/operation-request.js";
import { type FilePath, parentOf } from "../../model/path.js";
import { volumeUser } from "../../volume/user.js";
import { type FileOwner, unless, type Volume } from "../../volume/volume.js";

/** Owner, permission bits and ACL of a file. */
export interface FileRights extends Permissions {
  /** Undefined for the user and the group that the service runs as. */
  readonly owner: FileOwner | undefined;
  readonly specialBits?: number | undefined;
}

type Placed = Pick<Intent, "path" | "kind" | "source" | "owner">;

/**
 * Whether the new file is one that its path has held, or is moved here. Only such a file keeps its setuid, setgid and
 * sticky bits: no caller gets them on bytes or for an owner of its choice. A copy loses them, as with cp(1).
 */
const isSameFile = ({ path, kind, source, owner }: Placed): boolean =>
  owner === undefined &&
  (source?.from === "revision"
    ? source.path === path
    : source?.from === "path"
      ? kind === "MOVE"
      : source?.from === "base");

/** Whether the kernel has refused the owner or the group that an entry was to get. */
export const isUnowned = (wanted: FileOwner | undefined, given: FileOwner): boolean =>
  wanted !== undefined && (wanted.uid !== given.uid || wanted.gid !== given.gid);

/** Permission bits and rights of a new directory. */
export interface NewDirectory {
  readonly mode: number;
  readonly rights: DirectoryRights;
  readonly isUnowned?: boolean;
  /** Those that the directory has now, if it exists and is changed in place. */
  readonly before?: Omit<NewDirectory, "before"> | undefined;
}

/**
 * Decides owner, mode and ACL of new files and directories: the same as if a program had created them at their live
 * path. The kernel does not, because they are created below `.safefile/` and renamed from there.
 */
export class FilePermissions {
  constructor(private readonly volume: Volume) {}

  /**
   * Rights of a file. `mode` is what the request asks for. The rest comes from `source`, the content that the file
   * repeats or replaces. Without one it is inherited from the directory.
   */
  async ofFile(
    intent: Placed,
    source: Pick<Content, "mode" | "specialBits" | "owner" | "acl"> | undefined,
    mode: number | undefined,
    inheritsNothing = false,
  ): Promise<FileRights> {
    const { path, source: from } = intent;
    const bits = mode ?? source?.mode;
    // Other permission bits could let everybody run the program, or write into it.
    const special = source && bits === source.mode && isSameFile(intent) ? specialBitsIn(source) : undefined;
    // Old records do not contain the ACL, so it is read from the file itself.
    const acl = source && (source.acl ?? (await this.aclAt(from && "path" in from ? from.path : path)));
    if (source && bits !== undefined && acl)
      return { owner: source.owner, mode: bits, acl: withMode(acl, bits), ...special };
    if (inheritsNothing) return { owner: source?.owner, ...permissionsIn({ defaultAcl: NO_ACL }, "file", bits) };
    const parent = await this.inheritedAt(path);
    const owner = parent.setgid ? { ...volumeUser(), gid: parent.owner.gid } : undefined;
    return { owner: source?.owner ?? owner, ...permissionsIn(parent, "file", bits) };
  }

  /** As `ofFile`, with the owner and the extended attributes that the request sets. */
  async attributesOf(
    intent: Placed & Pick<Intent, "xattrs">,
    source: Copied["attributes"],
    mode: number | undefined,
    inheritsNothing = false,
  ): Promise<FileRights & Pick<Content, "xattrs">> {
    const rights = await this.ofFile(intent, source, mode, inheritsNothing);
    const xattrs = { ...source?.xattrs, ...intent.xattrs?.set };
    for (const name of intent.xattrs?.remove ?? []) delete xattrs[name];
    return { ...rights, owner: intent.owner ?? rights.owner, xattrs };
  }

  /** Rights of a directory: the given ones, those of `like`, which is being moved here, or else inherited ones. */
  async ofDirectory(intent: Pick<Intent, "path" | "mode" | "like" | "rights">): Promise<NewDirectory> {
    const { path, mode, like } = intent;
    const moved = intent.rights ?? (like && (await this.volume.rights(like)));
    if (moved) return { mode: mode as number, rights: { ...moved, acl: withMode(moved.acl, mode as number) } };
    const { setgid, owner, defaultAcl } = await this.inheritedAt(path);
    const made = permissionsIn({ defaultAcl }, "directory", mode);
    const rights = {
      owner: setgid ? { ...volumeUser(), gid: owner.gid } : volumeUser(),
      setgid,
      acl: made.acl,
      defaultAcl,
    };
    return { mode: made.mode, rights };
  }

  /** What an existing directory has. Throws if the service may not change that: after the commit it would be too late. */
  async ofExisting(path: FilePath): Promise<NewDirectory> {
    const [stat, rights] = [await this.volume.peek(path), await this.volume.rights(path)];
    if (!stat || !rights) throw new PathNotFoundError({ path });
    await this.volume.giveRights(path, stat.mode, rights);
    return { mode: stat.mode, rights };
  }

  /** Rights of the nearest existing directory above `path`. Missing ones in between inherit and pass them on. */
  private async inheritedAt(path: FilePath): Promise<DirectoryRights> {
    const parent = parentOf(path) as FilePath;
    return (await this.volume.rights(parent)) ?? this.inheritedAt(parent);
  }

  /** The access ACL of the live file; undefined when there is none. */
  private async aclAt(path: FilePath): Promise<Uint8Array | undefined> {
    await using live = await unless(["ENOENT"], this.volume.locate(path));
    return live && (await this.volume.stat(live)) ? await this.volume.acl(live) : undefined;
  }
}
