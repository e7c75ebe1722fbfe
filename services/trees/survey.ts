/**
 * Checks the paths of a large transaction before their files are written. An intent is the requested change of one
 * path, and its base is the path's current state. A directory's rights are its owner, ACLs and other attributes.
 */

import {
  ChangedMeanwhileError,
  DirectoryNotEmptyError,
  PathNotFoundError,
  PathNotPlainError,
} from "../errors/index.js";
import { eachOf } from "../model/async/each.js";
import type { DirectoryRights } from "../model/attributes/acl.js";
import { hasDirectoryRights } from "../model/attributes/file-metadata.js";
import type { SpecialFile, TreeIntent } from "../model/large-change.js";
import { hasContent } from "../model/link.js";
import type { Check, Intent } from "../model/operation-request.js";
import { type FilePath, parentOf } from "../model/paths/path.js";
import { peekAnew } from "../read/query/tree.js";
import { etagOf, etagOfEntry, isOutsideEtag } from "../storage/protocol/heads.js";
import { isProven } from "../volume/unchanged.js";
import type { RestoredEntry, Stat, Volume } from "../volume/volume.js";
import { checkCondition, checkPreconditions, foundOf } from "../write/pipeline/preconditions.js";
import { checkType } from "../write/pipeline/validate.js";
import type { Bases, PathToPrefetch, TreeBase } from "./bases.js";
import { makesEntry, type TreeIntents } from "./intents.js";
import type { TargetDirectories, TargetDirectory } from "./target-directories.js";

/** A path whose intended change has passed the checks. */
export interface CheckedPath {
  readonly intent: TreeIntent;
  readonly base: TreeBase;
  /**
   * The mode and rights of the existing directory at the path. Set only if the change removes, replaces or modifies it.
   */
  readonly directoryBefore: { readonly mode: number; readonly rights: DirectoryRights } | undefined;
}

/** A checked change of one path. For a move or copy, it includes the source path. */
export interface Unit extends CheckedPath {
  /** If the change makes a directory: its mode and rights after the transaction. */
  readonly targetDir: TargetDirectory | undefined;
  /** If the path gets a file or link: its directory. */
  readonly parent?: TargetDirectory;
  /** The source of a move, which this unit removes. */
  readonly moved: CheckedPath | undefined;
  /** The live file or link whose content the path gets. */
  readonly origin: TreeBase | undefined;
  /**
   * True if the moved file must be copied. On some network file systems, other hosts' caches would still find a renamed
   * inode by its old name.
   */
  readonly keepsOldName?: boolean;
  /** The file that is replaced has the flag "no dump". */
  readonly isNoDump?: boolean;
}

/**
 * Lets the checks for ordinary writes take a `TreeIntent`. Its `source` has more variants than that of an `Intent`, but
 * those checks ignore them, so the cast is safe.
 */
export const asIntent = (intent: TreeIntent): Intent => intent as Intent;

/** Checks each path of a transaction against what it holds: preconditions, types, and the rights of the service. */
export class TreeSurvey {
  private readonly quotas = new Map<number, number>();

  constructor(
    private readonly volume: Volume,
    private readonly intents: TreeIntents,
    private readonly bases: Bases,
    private readonly targetDirs: TargetDirectories,
  ) {}

  async check(check: Check): Promise<void> {
    checkCondition(check, foundOf(await this.bases.of(check.path, false, check.precondition.etag, true)));
  }

  /** Finds out in bulk what `unitOf` will ask about these intents. */
  async prefetch(intents: readonly TreeIntent[], parallel: number): Promise<void> {
    const parents = new Set(intents.filter(makesEntry).map(({ path }) => parentOf(path)));
    const staged = new Set<string>();
    await eachOf(parents, parallel, async (parent) => {
      if ((await this.targetDirs.of(parent)).staged !== undefined) staged.add(parent);
    });
    const coming = intents.flatMap((intent): PathToPrefetch[] => {
      const { path, source, movedFrom } = intent;
      if (!makesEntry(intent)) return intent.isMovedAway ? [] : [{ path, direction: "out" }];
      const own: PathToPrefetch = { path, direction: "in", isMissing: staged.has(parentOf(path)) };
      if (movedFrom) return [own, { path: movedFrom.path, direction: "out" }];
      return source?.from === "held" ? [own, { path: source.path }] : [own];
    });
    await this.bases.prefetch(coming, parallel);
  }

  /**
   * Checks one intent. Undefined if it changes nothing, or is the source of a move, which the target's unit handles.
   */
  async unitOf(intent: TreeIntent): Promise<Unit | undefined> {
    if (intent.isMovedAway) return undefined;
    if (!makesEntry(intent)) {
      const { base, directoryBefore } = await this.removal(intent);
      return { intent, base, directoryBefore, targetDir: undefined, moved: undefined, origin: undefined };
    }
    const { path, source, movedFrom } = intent;
    const parent = await this.targetDirs.of(parentOf(path));
    const isMissing = parent.staged !== undefined;
    const found = await this.bases.of(path, isMissing, intent.precondition.etag);
    const base = found.stat && (await this.targetDirs.oldNames.drop(path)) ? await this.bases.of(path, true) : found;
    checkPreconditions(asIntent(intent), foundFor(base, intent));
    const leaving = movedFrom && this.intents.at(movedFrom.path);
    const moved = leaving?.isMovedAway ? await this.removal(leaving) : undefined;
    if (!source) return await this.directory(intent, base, moved);
    const directoryBefore = base.stat && (await this.replaced(intent, base));
    if (!isMissing) await this.bases.dryRun(path, "in", this.restoredEntryOf(intent));
    const origin = source.from === "held" ? await this.held(source) : source.from === "base" ? base : moved?.base;
    if (origin && !hasContent(origin.stat?.type))
      throw new PathNotPlainError({ path: origin.path, what: `${origin.stat?.type}` });
    return {
      intent,
      base,
      directoryBefore,
      targetDir: undefined,
      parent,
      moved,
      origin,
      keepsOldName: this.keepsOldName(intent),
      isNoDump: base.stat?.type === "file" && (await this.bases.isNoDump(path)),
    };
  }

  /**
   * The data with which `dryRun` checks that a restored file fits into its directory's project quota (a file system
   * limit on a directory tree). Undefined for other intents.
   *
   * Files inside a new directory get no `dryRun`, and would escape this check. So `dryRun` refuses to create a
   * directory below such a quota, and a restore then creates that directory outside a transaction.
   */
  private restoredEntryOf({ kind, source }: TreeIntent): RestoredEntry | undefined {
    if (kind !== "RESTORE" || source?.from !== "revision") return undefined;
    return { sizeBytes: source.sizeBytes, quotas: this.quotas };
  }

  /**
   * Whether other hosts could still find a moved file by its old name. They cannot if its directory is removed, too.
   */
  private keepsOldName({ movedFrom }: TreeIntent): boolean {
    if (!this.volume.keepsOldNames || movedFrom?.depth !== 0) return false;
    return (this.intents.at(parentOf(movedFrom.path) as FilePath)?.kind ?? "MAKE_DIRECTORY") === "MAKE_DIRECTORY";
  }

  /** Checks a special file that is moved or deleted. Undefined if it is gone. */
  async special({ path, target }: SpecialFile): Promise<Stat | undefined> {
    const stat = await peekAnew(this.volume, path);
    if (!stat) return undefined;
    if (stat.type !== "other") throw new ChangedMeanwhileError({ path });
    // Refuse the move if a file replaces a directory above the special file. That directory must be emptied before any
    // new entry is put in place. But a special file can only be renamed straight to its target, whose directory does
    // not exist yet at that point.
    if (target && this.intents.isInTheWay(path)) throw new PathNotPlainError({ path, what: stat.type });
    await this.bases.dryRun(path, "out");
    return stat;
  }

  private async held(source: Check): Promise<TreeBase> {
    const base = await this.bases.of(source.path, false, source.precondition.etag, true);
    checkCondition(source, foundFor(base, source));
    if (!base.stat) throw new PathNotFoundError({ path: source.path });
    return base;
  }

  private async removal(intent: TreeIntent): Promise<CheckedPath> {
    const { path } = intent;
    const base = await this.bases.of(path, false, intent.precondition.etag);
    checkPreconditions(asIntent(intent), foundFor(base, intent));
    const type = base.stat?.type;
    // Detect a path that has changed between file and directory since it was listed.
    const isOther = type === "directory" ? intent.isListed === false : intent.isListed === true;
    if (isOther) throw new ChangedMeanwhileError({ path });
    if (type === "other" || (type && intent.kind === "REMOVE_DIRECTORY" && type !== "directory"))
      throw new PathNotPlainError({ path, what: type });
    await this.bases.dryRun(path, "out");
    return { intent, base, directoryBefore: type === "directory" ? await this.emptied(intent, base) : undefined };
  }

  /** Checks that the existing entry may be replaced by a file or link. For a directory, returns its mode and rights. */
  private async replaced(intent: TreeIntent, base: TreeBase): Promise<CheckedPath["directoryBefore"]> {
    const type = base.stat?.type ?? "other";
    if (!intent.replacesType || type === "other") checkType(asIntent(intent), { type });
    if (type !== "directory") return undefined;
    await this.bases.dryRun(intent.path, "out");
    return await this.emptied(intent, base);
  }

  /**
   * Checks that the transaction removes every entry of a directory, and returns the directory's current mode and
   * rights.
   */
  private async emptied({ path, isListed }: TreeIntent, base: TreeBase): Promise<CheckedPath["directoryBefore"]> {
    for (const { name } of isListed ? [] : await this.volume.listLive(path)) {
      const entry = `${path}/${name}` as FilePath;
      if (!this.intents.at(entry) && !this.intents.specials.has(entry)) throw new DirectoryNotEmptyError({ path });
    }
    return await this.directoryAt(base);
  }

  private async directoryAt({ path, stat }: TreeBase): Promise<NonNullable<CheckedPath["directoryBefore"]>> {
    const rights = await this.volume.rights(path);
    if (!stat || !rights) throw new ChangedMeanwhileError({ path });
    return { mode: stat.mode, rights };
  }

  private async directory(
    intent: TreeIntent,
    base: TreeBase,
    moved: CheckedPath | undefined,
  ): Promise<Unit | undefined> {
    const { path } = intent;
    const type = base.stat?.type;
    if (type === "other") throw new PathNotPlainError({ path, what: type });
    const targetDir = await this.targetDirs.of(path);
    if ((type === "directory") !== (targetDir.staged === undefined)) throw new ChangedMeanwhileError({ path });
    if (hasContent(type)) await this.bases.dryRun(path, "out");
    const unit = { intent, base, directoryBefore: undefined, targetDir, moved, origin: undefined };
    if (type !== "directory") return unit;
    const before = await this.directoryAt(base);
    if (before.mode === targetDir.mode && hasDirectoryRights(before.rights, targetDir.rights)) return undefined;
    // Reapply the current rights, as a test that the service may change them. After the commit, a refusal would be too
    // late.
    await this.volume.giveRights(path, before.mode, before.rights);
    return { ...unit, directoryBefore: before };
  }
}

/**
 * What a precondition is compared with. If the head's record is lost, listings still take its etag from the head table,
 * while other reads show a file from outside. Both etags hold for as long as the file is untouched.
 */
function foundFor(base: TreeBase, intent: Pick<TreeIntent, "precondition" | "discards">): ReturnType<typeof foundOf> {
  const { entry, head, stat } = base;
  const { precondition, discards } = intent;
  // A file that a capture has stored since it was listed can no longer be discarded, so its listed etag must fail.
  if (discards && head && stat && base.isHead && isOutsideEtag(precondition.etag ?? ""))
    return { type: stat.type, etag: etagOf(head.record.operation), revision: head.change.revision };
  if (head || !entry || !stat || !isProven(entry, stat)) return foundOf(base);
  const etag = [etagOfEntry(entry), etagOf(entry.operation)].find((each) => each === precondition.etag);
  return etag ? { type: stat.type, etag, revision: entry.revision } : foundOf(base);
}
