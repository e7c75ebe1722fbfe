/**
 * The directories into which a large transaction writes. New entries are first staged under temporary names. After the
 * commit they are published by a stored plan of renames. A directory's rights are its owner, ACLs and other attributes.
 */

import { LRUCache } from "lru-cache";
import { AlreadyExistsError } from "../errors/index.js";
import type { ObservedEntry, PlanWriter } from "../history/claims/work-dir.js";
import { type DirectoryRights, hasEntries, NO_ACL, withMode } from "../model/attributes/acl.js";
import type { DirectoryAccess } from "../model/attributes/directory-access.js";
import {
  hasDirectoryRights,
  lacksAttributes,
  recordsAllOf,
  sameDirectoryRights,
} from "../model/attributes/file-metadata.js";
import { NO_XATTRS } from "../model/attributes/xattrs.js";
import { entriesAtMost } from "../model/cache-limit.js";
import { TREE_PATHS_MAX, type TreeIntent } from "../model/large-change.js";
import type { Operation } from "../model/operation-request.js";
import { baseNameOf, type FilePath, parentOf } from "../model/paths/path.js";
import { Warnings } from "../model/warnings.js";
import { peekAnew } from "../read/query/tree.js";
import { OldNames } from "../volume/scan/old-names.js";
import { volumeUser } from "../volume/user.js";
import { NotPlainError, type Stat, type Volume } from "../volume/volume.js";
import { asksThePast, type LastEntry, type LastEntryAt } from "../write/pipeline/last-entry.js";
import { parentsFor } from "../write/pipeline/parent-rights.js";
import { PermissionChanges } from "../write/pipeline/permission-changes.js";
import { FilePermissions, isUnowned } from "../write/pipeline/rights.js";
import type { TreeDependencies } from "./dependencies.js";
import type { TreeIntents } from "./intents.js";
import { pathLimitError } from "./loads.js";

/** A directory as it will be after the transaction. */
export interface TargetDirectory {
  /** The staged path of a new directory, relative to `.safefile/`. Undefined for an existing directory. */
  readonly staged: string | undefined;
  readonly mode: number;
  readonly rights: DirectoryRights;
  /** Whether it is known that the history has no rights of it, and no path below it. */
  readonly isNew?: boolean;
}

/** The directory in which a transaction stages its entries and its plan. A validate-only transaction has none. */
export interface WorkDir {
  readonly home: string;
  readonly plan: PlanWriter;
  readonly sparesNew: boolean;
  nextName(): number;
}

/** The owner's rwx bits. Every staged directory has them, so that the service can fill, rename and remove it. */
const OWN_BITS = 0o700;
/** Paths come roughly in order, so few directories are needed at a time. */
const KEPT_MAX = 4096;
/** How a directory is asked for that the request does not name. */
const PARENT = { kind: "MAKE_DIRECTORY", mode: undefined } as const;

/**
 * Finds and makes the directories of a transaction. A new directory is staged with all that is in it, so one rename
 * publishes the whole tree.
 */
export class TargetDirectories {
  readonly permissions: FilePermissions;
  /** The directories whose rights are set when they are published. */
  readonly late: [path: FilePath, mode: number, rights: DirectoryRights][] = [];
  /** The paths that could not get their owner or group. */
  readonly unowned = new Set<FilePath>();
  /** The paths that could not get all their attributes. */
  readonly stripped = new Set<FilePath>();
  readonly warnings = new Warnings();
  readonly changes = new PermissionChanges(this.warnings);
  private readonly known = new Map<string, Promise<TargetDirectory>>();
  /** The directories that get no new entry, such as those of a deleted tree. */
  private readonly untouched = new LRUCache<FilePath, Promise<DirectoryAccess | undefined>>(entriesAtMost(KEPT_MAX));
  /** The results of `parentsFor`, by directory. */
  private readonly parents = new LRUCache<string, Promise<Uint8Array | undefined>>(entriesAtMost(KEPT_MAX));
  readonly oldNames: OldNames;

  private readonly volume: Volume;
  private readonly lastEntryAt: LastEntryAt;

  constructor(
    private readonly dependencies: Pick<TreeDependencies, "volume" | "index" | "newLastEntrySearch">,
    private readonly operation: Operation,
    private readonly intents: TreeIntents,
    readonly workDir: WorkDir | undefined,
  ) {
    const { volume } = dependencies;
    this.volume = volume;
    this.lastEntryAt = dependencies.newLastEntrySearch();
    this.oldNames = new OldNames(volume);
    const rights = async (directory: string) => (await this.of(directory)).rights;
    this.permissions = new FilePermissions(Object.create(volume, { rights: { value: rights } }));
  }

  /** Returns the directory, and stages it and its parents if they do not exist. "" is the volume's root. */
  of(directory: string): Promise<TargetDirectory> {
    let targetDir = this.known.get(directory);
    if (!targetDir) {
      if (this.known.size > TREE_PATHS_MAX) throw pathLimitError("operations");
      targetDir = this.find(directory as FilePath);
      this.known.set(directory, targetDir);
    }
    return targetDir;
  }

  /** `PathChange.parents` for a path whose change has been staged. It stages no directory. */
  parentsFor(path: FilePath): Promise<Uint8Array | undefined> {
    const { known, untouched, volume } = this;
    const kept = this.parents.get(parentOf(path));
    if (kept) return kept;
    const read = (directory: FilePath) =>
      known.get(directory) ??
      untouched.get(directory) ??
      untouched.set(directory, volume.accessOf(directory)).get(directory)!;
    const parents = parentsFor(path, read);
    this.parents.set(parentOf(path), parents);
    return parents;
  }

  /**
   * Returns the name under which to stage a new entry for `path`. Unless the parent is staged, too, this adds a rename
   * to the plan. `seen` identifies the existing entry that the rename is expected to replace.
   */
  nameFor(path: FilePath, { staged }: TargetDirectory, seen: ObservedEntry): string {
    if (staged !== undefined) return `${staged}/${baseNameOf(path)}`;
    if (!this.workDir) return "";
    const name = this.workDir.nextName();
    this.workDir.plan.add("put", [path, name, seen === "" && this.workDir.sparesNew ? "free" : seen]);
    return `${this.workDir.home}/put/${name}`;
  }

  private async find(path: FilePath): Promise<TargetDirectory> {
    const { volume } = this;
    if (path === "") return { staged: undefined, mode: 0, rights: (await volume.rights(path)) as DirectoryRights };
    const parent = await this.of(parentOf(path));
    const intent = this.intents.at(path);
    const found = parent.staged === undefined ? await peekAnew(volume, path) : undefined;
    const stat = found && (await this.oldNames.drop(path)) ? undefined : found;
    const rights = stat?.type === "directory" && (await volume.rights(path));
    if (stat && rights) return this.kept(path, stat, rights, intent, parent);
    if (stat && stat.type !== "directory" && !intent?.replacesType)
      throw intent
        ? new AlreadyExistsError({ path })
        : new NotPlainError(path, stat.type === "symlink" ? "symlink" : "not-a-directory");
    if (parent.staged === undefined) await volume.dryRun(path, "in");
    return await this.make(path, intent, parent);
  }

  private kept(
    path: FilePath,
    stat: Stat,
    found: DirectoryRights,
    intent: TreeIntent | undefined,
    parent: TargetDirectory,
  ): TargetDirectory {
    const named = intent?.keepRights || this.operation.keepRights ? undefined : intent;
    const { mode = stat.mode, sticky } = named ?? {};
    const wanted = intent?.rights ?? (sticky === undefined ? found : { ...found, sticky });
    const rights = { ...wanted, owner: intent?.owner ?? wanted.owner, acl: withMode(wanted.acl, mode) };
    if (mode !== stat.mode || !hasDirectoryRights(found, rights)) this.late.push([path, mode, rights]);
    if (named) this.changes.noteDirectory(path, { mode: stat.mode, rights: found }, { mode, rights });
    return { staged: undefined, mode, rights: shared(rights, parent) };
  }

  /** What was last at the path of a new directory, if that has a say in its mode. */
  private async lastAt(
    path: FilePath,
    intent: TreeIntent | undefined,
    parent: TargetDirectory,
  ): Promise<{ last?: LastEntry | undefined; isNew: boolean }> {
    if (parent.isNew) return { isNew: true };
    if (!this.workDir || !asksThePast(intent ?? PARENT, this.operation)) return { isNew: false };
    // The head tables are not enough: the paths that the transaction does not name may have unpacked changes.
    const [last, mayHaveBelow] = await Promise.all([
      this.lastEntryAt(path),
      this.dependencies.index.mayHaveBelow(path),
    ]);
    return { last, isNew: !last && !mayHaveBelow };
  }

  private async make(
    path: FilePath,
    intent: TreeIntent | undefined,
    parent: TargetDirectory,
  ): Promise<TargetDirectory> {
    const { volume } = this;
    const given = intent?.rights ?? (intent?.like && (await volume.rights(intent.like)));
    const { last, isNew } = await this.lastAt(path, intent, parent);
    const asked = { ...intent, path, mode: intent?.mode, rights: given, like: undefined };
    const made = await this.permissions.ofDirectory(asked, this.operation, last);
    let { mode } = made;
    if (made.closedText) this.warnings.add(`${path} ${made.closedText}`);
    let rights = { ...made.rights, owner: intent?.owner ?? made.rights.owner };
    const staged = this.nameFor(path, parent, "");
    if (!this.workDir) return { staged, mode, rights };
    const name = volume.control(staged);
    await volume.makeDirectory(name, mode | OWN_BITS);
    if (parent.rights.setgid || !hasDirectoryRights(plainRights(), rights)) {
      // Set the default ACL only at publication. Otherwise the files that are staged in this directory would inherit
      // it, in place of the permissions that were computed for them.
      const first = { ...rights, acl: withMode(rights.acl, mode | OWN_BITS), defaultAcl: NO_ACL };
      const { mode: bits, rights: got } = await this.permissions.setOnStaged(name, mode | OWN_BITS, first, !!given);
      if (isUnowned(rights.owner, got.owner)) this.unowned.add(path);
      if (lacksAttributes(got, first)) this.stripped.add(path);
      mode &= bits;
      rights = { ...got, acl: withMode(got.acl, mode), defaultAcl: rights.defaultAcl };
    }
    if ((mode & OWN_BITS) !== OWN_BITS || hasEntries(rights.defaultAcl)) this.late.push([path, mode, rights]);
    return { staged, mode, rights: shared(rights, parent), isNew };
  }
}

const plainRights = (): DirectoryRights => ({
  owner: volumeUser(),
  setgid: false,
  acl: NO_ACL,
  defaultAcl: NO_ACL,
  systemXattrs: NO_XATTRS,
});

/** Reuses the parent's object if the rights are equal, as they mostly are. This saves memory (I14). */
const shared = (rights: DirectoryRights, parent: TargetDirectory): DirectoryRights =>
  sameDirectoryRights(rights, parent.rights) && recordsAllOf(rights, parent.rights) ? parent.rights : rights;
