/** Decides the rights of new files and directories: their owner, mode, ACLs and extended attributes. */

import { PathNotFoundError } from "../../errors/index.js";
import { type DirectoryRights, NO_ACL, type Permissions, permissionsIn, withMode } from "../../model/attributes/acl.js";
import {
  completedBy,
  copiedOver,
  type FileMetadata,
  hasOnlyModeAndOwner,
  isWhollyRecorded,
  type LiveAttributes,
  lacksAttributes,
  metadataOf,
  modeUnder,
  NO_ATTRIBUTES,
  type PartialMetadata,
  sameOwner,
  withoutPrivileges,
} from "../../model/attributes/file-metadata.js";
import { favoursGroup, withoutGroup } from "../../model/attributes/lost-group.js";
import { keptMode, type ModeOptions, type ModeRequest, modeRequestOf } from "../../model/attributes/umask.js";
import {
  hasAnyXattr,
  isLabel,
  isPrivilege,
  NFS4_ACL,
  NO_XATTRS,
  xattrsWithout,
} from "../../model/attributes/xattrs.js";
import { LINK_MODE, linkContent } from "../../model/link.js";
import type { Intent, Operation } from "../../model/operation-request.js";
import { type FilePath, parentOf } from "../../model/paths/path.js";
import { volumeUser } from "../../volume/user.js";
import {
  type Attributes,
  type FileOwner,
  ignoreNotPlain,
  type Name,
  type Stat,
  unless,
  type Volume,
} from "../../volume/volume.js";
import { closedBy, closedText, type LastEntry } from "./last-entry.js";

const OWNER_WRITES = 0o200;

/** The attributes that a new file is to get. */
export interface FileRights extends Omit<FileMetadata, "owner">, Pick<Attributes, "demandsXattrs" | "isGroupBound"> {
  /** The intended owner. Undefined means the user and group of the service. */
  readonly owner: FileOwner | undefined;
  /** The source has privileges, such as setuid bits or capabilities, that the new file must not get. */
  readonly isStripped: boolean;
  /** Set if the last entry at the path has narrowed the mode: what the user is told. */
  readonly closedText?: string | undefined;
}

type IntentTarget = Pick<Intent, "path" | "kind" | "source" | "owner" | "xattrs" | "obstacle" | "keepRights">;

/** What decides the rights of a new file, besides its source. */
export interface FileCircumstances {
  readonly options?: ModeOptions & Pick<Operation, "isImport">;
  /** What was last at the path, if nothing is there now and `asksThePast`. */
  readonly last?: LastEntry | undefined;
  /** What is at the path now. */
  readonly present?: Pick<Stat, "type" | "mode" | "owner"> | undefined;
  /** The directory is known to pass on neither a group nor an ACL. */
  readonly inheritsNothing?: boolean | undefined;
}

/** A log goes on after its rotation for the same readers. If it was made read-only, that must not block the next line. */
const nextLogAfter = (last: FileMetadata): FileMetadata =>
  withoutPrivileges(metadataOf({ ...last, mode: last.mode | OWNER_WRITES }, { ...last, xattrs: NO_XATTRS }));

/** `permissionsIn` for a path at which `last` was. */
function permissionsAfter(
  last: LastEntry | undefined,
  ...[parent, type, chosen, request]: Parameters<typeof permissionsIn>
): Permissions & Pick<FileRights, "closedText"> {
  const open = permissionsIn(parent, type, chosen, request);
  if (!last) return open;
  const made = permissionsIn(parent, type, chosen, { ...request, closed: closedBy(last) });
  return made.mode === open.mode ? open : { ...made, closedText: closedText(last, open.mode & ~made.mode) };
}

/**
 * Whether the change only restores, moves or updates the attributes of a file, without a new owner. Only then does the
 * file keep its setuid bits and capabilities. This keeps a caller from attaching those privileges to bytes or an owner
 * of its choice. A copy loses them, as with cp(1).
 */
const isSameFile = ({ path, kind, source, owner }: IntentTarget): boolean =>
  owner === undefined &&
  (source?.from === "revision"
    ? source.path === path
    : source?.from === "path"
      ? kind === "MOVE"
      : source?.from === "base");

/**
 * All that `ofFile` makes of these arguments, as a text. Files of one operation with the same text, whose directories
 * have the same rights, get the same result unless they have a `last` entry. Undefined if more has a say.
 */
export function rightsKeyOf(intent: Intent, source: FileMetadata | undefined, present: FileCircumstances["present"]) {
  const { kind, mode, keepRights, owner } = intent;
  if (intent.xattrs || (kind === "COPY" && present)) return undefined;
  if (source && !(isWhollyRecorded(source) && hasOnlyModeAndOwner(source))) return undefined;
  const copied = source && `${source.mode} ${source.owner.uid} ${source.owner.gid}`;
  return `${kind} ${intent.source?.from} ${mode} ${keepRights} ${owner?.uid} ${owner?.gid} ${copied}`;
}

/** Whether the kernel has refused the owner or the group that an entry was to get. */
export const isUnowned = (wanted: FileOwner | undefined, given: FileOwner): boolean =>
  wanted !== undefined && !sameOwner(wanted, given);

/** Permission bits and rights of a new directory. */
export interface NewDirectory {
  readonly mode: number;
  readonly rights: DirectoryRights;
  readonly isUnowned?: boolean;
  readonly isStripped?: boolean;
  /** As in `FileRights`. */
  readonly closedText?: string | undefined;
  /** The current mode and rights, if the directory exists and is changed in place. */
  readonly before?: Omit<NewDirectory, "before"> | undefined;
}

/**
 * Gives new files and directories the owner, mode and ACL that they would get if created at their final path. The
 * kernel cannot apply that inheritance, because they are staged (created) below `.safefile/` and then renamed.
 */
export class FilePermissions {
  constructor(private readonly volume: Volume) {}

  /**
   * Computes the rights of a new file. `mode` is the requested mode. All else comes from `source`, the file that is
   * copied, restored or replaced. Without a source, the file inherits from the directory.
   */
  async ofFile(
    intent: IntentTarget,
    source: FileMetadata | undefined,
    mode: number | undefined,
    { options = {}, last, present, inheritsNothing = false }: FileCircumstances = {},
  ): Promise<FileRights> {
    const isWritten = intent.kind === "WRITE" || intent.kind === "APPEND";
    const keepRights = isWritten && (intent.keepRights || options.keepRights);
    const request = modeRequestOf(mode, { umask: options.umask, keepRights });
    const { chosen, copied } = request;
    const like = source ?? (intent.obstacle && last?.file ? nextLogAfter(last.file) : undefined);
    let known = like && (await this.completed(intent, like));
    if (known && intent.kind === "COPY" && chosen === undefined && present?.type === "file")
      known = copiedOver(known, metadataOf(present, (await this.extendedAt(intent.path)) ?? NO_ATTRIBUTES));
    const bits = chosen ?? (known && keptMode(known.mode, copied));
    // Keep setuid bits and capabilities only if the mode is unchanged, too. Otherwise a caller could make a privileged
    // program executable or writable for everyone.
    const kept = known && (bits === known.mode && isSameFile(intent) ? known : withoutPrivileges(known));
    const placed: Permissions & Pick<FileRights, "owner" | "closedText"> =
      kept?.acl && bits !== undefined
        ? { owner: kept.owner, mode: bits, acl: withMode(kept.acl, bits) }
        : await this.inheritedBy(intent.path, bits, request, inheritsNothing, last);
    // As with tar(1), an imported file has only the attributes of its entry.
    const xattrs = { ...(options.isImport ? {} : source?.xattrs), ...intent.xattrs?.set };
    for (const name of intent.xattrs?.remove ?? []) delete xattrs[name];
    // If the service cannot assign the source's group, the file gets the service's group, which must not gain access by
    // that. `isGroupBound` reduces the group permissions in this case. It is not set if the caller chose the mode or
    // owner explicitly. In a restore, `mode` comes from the revision, so it does not count as chosen.
    const isNamed = chosen !== undefined && intent.source?.from !== "revision" && !intent.keepRights;
    const isChosen = intent.owner !== undefined || isNamed;
    const isGroupBound = kept && !isChosen && favoursGroup(placed) && kept.owner.gid !== volumeUser().gid;
    return {
      ...(isGroupBound && { isGroupBound }),
      ...(placed.closedText && { closedText: placed.closedText }),
      mode: placed.mode,
      specialBits: kept?.specialBits ?? 0,
      owner: intent.owner ?? kept?.owner ?? placed.owner,
      xattrs,
      acl: placed.acl,
      systemXattrs: kept?.systemXattrs ?? NO_XATTRS,
      // Fail if the file system refuses xattrs that the caller has set explicitly. A WRITE has xattrs only when it
      // extracts a file from an archive, and those are set on a best-effort basis.
      demandsXattrs: intent.xattrs !== undefined && intent.kind !== "WRITE",
      isStripped: !!known && !!kept && !hasOnlyModeAndOwner(known) && lacksAttributes(kept, known),
    };
  }

  /**
   * Creates a staged symlink, and returns its actual attributes. `source` is the link that it copies or replaces.
   * System xattrs that `source` lacks are read from the live link.
   */
  async makeLink(
    intent: IntentTarget,
    name: Name,
    target: Uint8Array,
    source: PartialMetadata | undefined,
    mtimeNs: bigint,
  ) {
    const { volume } = this;
    const owner = intent.owner ?? source?.owner ?? (await this.ofFile(intent, undefined, LINK_MODE)).owner;
    const livePath = intent.source && "path" in intent.source ? intent.source.path : intent.path;
    const systemXattrs = source && (source.systemXattrs ?? (await this.extendedAt(livePath, "symlink"))?.systemXattrs);
    const stat = await volume.makeLink(name, target, { owner, mtimeNs, systemXattrs });
    const found = volume.assignsXattrs || hasAnyXattr(systemXattrs) ? await volume.extended(name) : NO_ATTRIBUTES;
    return {
      content: linkContent(target, stat.owner, found),
      inode: stat.inode,
      mtimeNs: stat.mtimeNs,
      isUnowned: isUnowned(owner, stat.owner),
      isStripped: lacksAttributes(found, { systemXattrs }),
    };
  }

  /** Completes `source` from the live file, because a stored record may lack some attributes. */
  private async completed({ path, source: from }: IntentTarget, source: FileMetadata): Promise<FileMetadata> {
    const isOfLive = from?.from !== "revision" && from?.from !== "copy";
    // The recorded security label may be outdated. Container runtimes change the level part of SELinux labels, and the
    // service records no revision for that. So read the current label from the live file.
    const mayBeRelabelled = isOfLive && Object.keys(source.systemXattrs ?? NO_XATTRS).some(isLabel);
    if (isWhollyRecorded(source) && !mayBeRelabelled) return source;
    const live = await this.extendedAt(from && "path" in from ? from.path : path);
    const completed = completedBy(source, live);
    if (!isOfLive || !live) return completed;
    const privileges = xattrsWithout(source.systemXattrs ?? live.systemXattrs, (name) => !isPrivilege(name));
    return { ...completed, systemXattrs: { ...xattrsWithout(live.systemXattrs, isPrivilege), ...privileges } };
  }

  private async inheritedBy(
    path: FilePath,
    mode: number | undefined,
    request: ModeRequest,
    inheritsNothing: boolean,
    last?: LastEntry,
  ) {
    if (inheritsNothing)
      return { owner: undefined, ...permissionsAfter(last, { defaultAcl: NO_ACL }, "file", mode, request) };
    const parent = await this.inheritedAt(path);
    const owner = parent.setgid ? { ...volumeUser(), gid: parent.owner.gid } : undefined;
    return { owner, ...permissionsAfter(last, parent, "file", mode, request) };
  }

  /**
   * Computes the rights of a new directory. Uses `intent.rights` if set, or else the rights of the source directory
   * `intent.like`. Without either, it inherits from the parent.
   */
  async ofDirectory(
    intent: Pick<Intent, "path" | "mode" | "like" | "rights" | "xattrs" | "keepRights" | "sticky">,
    { umask, keepRights }: ModeOptions,
    last?: LastEntry,
  ): Promise<NewDirectory> {
    const { path, mode, like } = intent;
    const moved = intent.rights ?? (like && (await this.volume.rights(like)));
    if (moved) return { mode: mode as number, rights: { ...moved, acl: withMode(moved.acl, mode as number) } };
    const request = modeRequestOf(mode, { umask, keepRights: intent.keepRights || keepRights });
    const { setgid, owner, defaultAcl } = await this.inheritedAt(path);
    const made = permissionsAfter(last, { defaultAcl }, "directory", request.chosen, request);
    const rights = {
      owner: setgid ? { ...volumeUser(), gid: owner.gid } : volumeUser(),
      setgid,
      acl: made.acl,
      defaultAcl,
      ...(intent.sticky && { sticky: true }),
    };
    const systemXattrs = this.volume.assignsXattrs ? undefined : NO_XATTRS;
    const xattrs = intent.xattrs && { xattrs: intent.xattrs.set };
    return { mode: made.mode, rights: { ...rights, systemXattrs, ...xattrs }, closedText: made.closedText };
  }

  /**
   * `Volume.setRights` for a staged directory. Returns the rights that were actually set. With `isGroupBound`, the
   * group permissions are reduced if the intended group cannot be assigned.
   */
  async setOnStaged(name: Name, mode: number, rights: DirectoryRights, isGroupBound: boolean): Promise<NewDirectory> {
    const given = await this.volume.setRights(name, mode, rights);
    const got = { mode: modeUnder(mode, rights.acl, given.acl), acl: given.acl };
    if (!isGroupBound || given.owner.gid === rights.owner.gid || !favoursGroup(got))
      return { mode: got.mode, rights: given };
    const narrow = withoutGroup(got);
    // Drop any NFSv4 ACL, because setting it would restore the group permissions that were just reduced.
    const systemXattrs = given.systemXattrs && xattrsWithout(given.systemXattrs, (each) => each.startsWith(NFS4_ACL));
    return await this.setOnStaged(name, narrow.mode, { ...given, acl: narrow.acl, systemXattrs }, false);
  }

  /**
   * Returns the mode and rights of an existing directory. It also sets them again unchanged, to test that the service
   * may change this directory. The real change happens after the commit, when it is too late to fail.
   */
  async ofExisting(path: FilePath): Promise<NewDirectory> {
    const stat = await this.volume.peek(path);
    const rights = await this.volume.rights(path);
    if (!stat || !rights) throw new PathNotFoundError({ path });
    await this.volume.giveRights(path, stat.mode, rights);
    return { mode: stat.mode, rights };
  }

  /**
   * The rights of the nearest existing ancestor of `path`. Missing directories in between would pass on the same
   * rights.
   */
  private async inheritedAt(path: FilePath): Promise<DirectoryRights> {
    const parent = parentOf(path) as FilePath;
    return (await this.volume.rights(parent)) ?? this.inheritedAt(parent);
  }

  /** The xattrs and ACL of the live file; undefined when there is none, or the service may not read it. */
  private async extendedAt(path: FilePath, type = "file"): Promise<LiveAttributes | undefined> {
    const found = await unless(["ENOENT", "ENOTDIR", "EACCES"], this.volume.find(path)).catch(ignoreNotPlain);
    await using live = found?.live;
    return live && found?.stat?.type === type ? await unless(["EACCES"], this.volume.extended(live)) : undefined;
  }
}
