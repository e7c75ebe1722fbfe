import { allOf } from "../../model/async/each.js";
import { asHint } from "../../model/async/hint.js";
import { withMode } from "../../model/attributes/acl.js";
import { modeWithoutGroup } from "../../model/attributes/acl-text.js";
import { isNoWider } from "../../model/attributes/directory-access.js";
import {
  allowedForOwner,
  completedBy,
  type FileMetadata,
  lacksAttributes,
  NO_ATTRIBUTES,
  sameMetadata,
  widensMode,
  withoutPrivileges,
} from "../../model/attributes/file-metadata.js";
import { withoutGroup } from "../../model/attributes/lost-group.js";
import { sameBytes } from "../../model/content.js";
import type { FileInfo } from "../../model/file-info.js";
import { hasContent, sameTarget } from "../../model/link.js";
import type { FilePath } from "../../model/paths/path.js";
import type { FoundDirectories } from "../../past/found-directories.js";
import type { SourceRevision } from "../../past/past-content.js";
import { LiveAudiences } from "../../read/query/live-audiences.js";
import { digestOf } from "../../storage/objects/store.js";
import { isGroupLost } from "../../volume/capabilities.js";
import { volumeUser } from "../../volume/user.js";
import { checkExpectedLink } from "../../write/pipeline/link-rule.js";
import { isUnowned } from "../../write/pipeline/rights.js";
import type { RestoreDependencies } from "../dependencies.js";
import { hasRights } from "../directory.js";
import type { RestoreIntents } from "../intents.js";
import type { RestoreJob } from "../job.js";
import { kindOf } from "../kinds.js";
import { Arrivals } from "../privacy/arrivals.js";
import { REOPENED, reopens } from "../reopening.js";
import { failed, left, marked, type RestoreStep, type StepChange, seenOf, unowned } from "../step.js";
import type { HardLinks } from "./hard-links.js";
import type { SelectedPath } from "./selection.js";

const SINCE_START =
  "It was changed after the restore had started, and was left as it is. Restore it again to replace that change.";

/** Compares what a path should hold with what it holds, and applies the overwrite policy. Changes nothing. */
export class RestoreComparison {
  private readonly arrivals: Arrivals;

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: RestoreJob,
    private readonly intents: RestoreIntents,
    private readonly directories: FoundDirectories,
    private readonly hardLinks: HardLinks,
    private readonly stop: AbortSignal,
    /** Without it, the planner adds `sourceAudiences` later. */
    private readonly audiencesOf?: (source: SourceRevision) => Promise<RestoreStep["sourceAudiences"]>,
  ) {
    this.arrivals = new Arrivals(new LiveAudiences(dependencies.volume), intents, kindOf(job.request));
  }

  async stepsOf(batch: readonly SelectedPath[]): Promise<RestoreStep[]> {
    // If the batch fails, each path is examined separately, so that an error affects only its own path.
    const unseen = batch.flatMap(({ target, found, left }) => (found || left ? [] : target));
    const lives = await this.directories.entriesAt(unseen).catch(() => undefined);
    return await allOf(batch.map((selected) => this.stepOf(selected, lives)));
  }

  /** The step of a plain file in a missing directory. Undefined for anything else, and after any error. */
  async ofNewFile({ target: path, source, problem, left, note }: SelectedPath): Promise<RestoreStep | undefined> {
    if (source?.type !== "file" || source.hardLinkId || problem || left) return undefined;
    const { revision: sourceRevision, sizeBytes } = source;
    const idle = {
      path,
      type: "file",
      action: "UNCHANGED",
      revision: 0,
      sourceRevision,
      sizeBytes,
      note,
      seen: "",
    } as const;
    const step = await asHint(this.toward(source, undefined, idle));
    return step && this.intents.allows(step) ? step : undefined;
  }

  private async stepOf(
    selected: SelectedPath,
    lives: Map<FilePath, FileInfo | undefined> | undefined,
  ): Promise<RestoreStep> {
    const { target: path, source, problem, note, mayLoseWork, found } = selected;
    const { type = "file", revision: sourceRevision = 0, sizeBytes = 0 } = source ?? {};
    const idle: RestoreStep = { path, type, action: "UNCHANGED", revision: 0, sourceRevision, sizeBytes, note };
    if (problem) return failed(idle, problem);
    try {
      if (selected.left) return this.leaving(idle, selected.left, found?.live);
      const live = found ? found.live : (lives ?? (await this.directories.entriesAt([path]))).get(path);
      const step = await this.decide(selected, live, {
        ...idle,
        ...(mayLoseWork && { mayLoseWork }),
        revision: live?.revision ?? 0,
        ...seenOf(live),
      });
      if (step.change && (await this.isChangedSinceStart(path, live))) return left(step, SINCE_START);
      // The configured rules for symbolic links and file contents may reject this entry. Check them now, or the job
      // would delete what is in the entry's way and create its parents for nothing. Except in a dry run, imported files
      // are checked only when they are written, so that they are not read twice.
      if (
        step.change?.kind === "RESTORE" &&
        (type === "symlink" || (step.change.operation && this.dependencies.contents))
      ) {
        const intent = this.intents.planned(step) ?? (await this.intents.of(step, step.change));
        if (intent.isLink) await checkExpectedLink(this.dependencies.volume, intent, this.intents.linkRights);
        const maker = { identity: "", signal: new AbortController().signal, linkRights: this.intents.linkRights };
        await this.dependencies.contents?.checkExpected(intent, maker);
      } else if (step.change?.at !== undefined && type === "file" && this.job.request.dryRun)
        await this.checkImported(step, step.change);
      if (source?.hardLinkId && !selected.isAsThen) await this.noteName(source.hardLinkId, source, live, step);
      return step.change && hasContent(live?.type) ? { ...step, liveBytes: live?.sizeBytes } : step;
    } catch (error) {
      // If the job was stopped, as by a shutdown, do not record a failure for this path. The replica that resumes the
      // job plans again.
      this.stop.throwIfAborted();
      return failed(idle, error);
    }
  }

  private async checkImported(step: RestoreStep, change: StepChange): Promise<void> {
    const { contents } = this.dependencies;
    if (!contents?.rules.at(step.path)) return;
    const asker = { identity: this.job.request.identity, signal: this.stop };
    await contents.checkUnsent(await this.intents.of(step, change), asker);
  }

  private async noteName(
    id: string,
    source: SourceRevision,
    live: FileInfo | undefined,
    { path, action, change }: RestoreStep,
  ): Promise<void> {
    if (change) await this.hardLinks.add(id, { path, change });
    else if (action === "UNCHANGED") {
      const again = this.job.request.overwrite === "always" ? this.changeTo(source, path) : undefined;
      await this.hardLinks.add(id, { path, liveId: live?.hardLinkId ?? path, change: again });
    }
  }

  /**
   * Returns the step for a path that cannot be restored. Its action is LEFT, which warns the user with the reason
   * `why`. But under the overwrite policy "never", an existing file would stay anyway, so it gets KEPT, which is no
   * warning.
   */
  private leaving(idle: RestoreStep, why: string, live: FileInfo | undefined): RestoreStep {
    const step = { ...idle, sizeBytes: live?.sizeBytes ?? 0 };
    return live && this.job.request.overwrite === "never" ? { ...step, action: "KEPT" } : left(step, why);
  }

  private async decide(selected: SelectedPath, live: FileInfo | undefined, idle: RestoreStep): Promise<RestoreStep> {
    const { source, isAsThen } = selected;
    if (isAsThen) return idle;
    if (source?.type === "directory" && live?.type === "directory") return await this.withRights(source, live, idle);
    if (source) {
      const step = await this.toward(source, live, idle);
      const isJoined = step.action === "UNCHANGED" && (await this.isJoined(selected, live));
      return isJoined ? await this.toward(source, undefined, idle) : step;
    }
    if (!live || live.type === "other") return idle;
    const kind = live.type === "directory" ? "REMOVE_DIRECTORY" : "DELETE";
    return { ...idle, type: live.type, action: "DELETED", change: { kind } };
  }

  /**
   * Whether the live file shares its inode with a path that was a separate file, or did not exist, at the restore
   * point. It must then be rewritten to break that hard link.
   */
  private async isJoined({ source, knowsHardLinks }: SelectedPath, live: FileInfo | undefined): Promise<boolean> {
    if (!live?.hardLinkId || this.job.request.overwrite !== "always") return false;
    return source?.hardLinkId
      ? !(await this.hardLinks.claim(live.hardLinkId, source.hardLinkId))
      : knowsHardLinks === true;
  }

  /** Restores the recorded rights of an existing directory. An import and a copy leave it as it is. */
  private async withRights(
    { mode, rights, mtimeNs }: SourceRevision,
    live: FileInfo,
    idle: RestoreStep,
  ): Promise<RestoreStep> {
    const { overwrite } = this.job.request;
    if (!kindOf(this.job.request).isInPlace || !rights) return idle;
    if (await hasRights(this.dependencies.volume, live, { mode, rights }))
      return live.owner && isUnowned(rights.owner, live.owner) ? unowned(idle) : idle;
    if (overwrite !== "always") return { ...idle, action: "KEPT" };
    const change = {
      kind: "MAKE_DIRECTORY",
      keepsDirectory: true,
      mode,
      rights,
      mtimeNs: mtimeNs?.toString(),
    } as const;
    if (!reopens(live.mode, live.owner?.uid, mode)) return { ...idle, action: "RESTORED", change };
    return { ...idle, action: "RESTORED", change: { ...change, reopens: true }, note: REOPENED };
  }

  private async toward(source: SourceRevision, live: FileInfo | undefined, idle: RestoreStep): Promise<RestoreStep> {
    const action = live ? await this.byPolicy(source, live, idle) : "RESTORED";
    if (action === "unowned") return unowned(idle);
    if (action !== "RESTORED") return { ...idle, action };
    const stripped = source.isStripped && { isStripped: source.isStripped };
    // A copy shows nothing new if the file that it replaces has the same bytes, and is no more private.
    const isShown = live && hasSameDigest(source, live) && isNoWider(source.mode, live.mode);
    const sourceAudiences = isShown && !kindOf(this.job.request).isInPlace ? [[]] : await this.audiencesOf?.(source);
    const opened = source.type === "file" && live?.type === "file" && widensMode(live.mode, source.mode);
    const step = {
      ...idle,
      ...stripped,
      ...(opened && { isOpened: true }),
      ...(sourceAudiences && { sourceAudiences }),
    };
    return marked({ ...step, action, change: this.changeTo(source, idle.path) }, source);
  }

  private async byPolicy(
    source: SourceRevision,
    live: FileInfo,
    idle: RestoreStep,
  ): Promise<"RESTORED" | "UNCHANGED" | "unowned" | "KEPT"> {
    const { overwrite } = this.job.request;
    if (overwrite === "never") return "KEPT";
    // Do not compare without read permission: the result would let a write-only caller test guesses of content or
    // mtime.
    const mayRead = this.dependencies.rights.allows(this.job, "read", live.path);
    if (!mayRead && overwrite === "if-newer") this.dependencies.rights.demand(this.job, "read", live.path);
    if (!mayRead) return "RESTORED";
    const isSame = await this.isSame({ ...source, mode: await this.givenMode(source, live, idle) }, live);
    if (isSame) return isSame === true ? "UNCHANGED" : isSame;
    if (overwrite === "if-changed" && (await this.hasBytes(source, live))) return "KEPT";
    const mtimeNs = source.mtimeNs ?? BigInt(source.timeMs) * 1_000_000n;
    return overwrite === "if-newer" && (mtimeNs < live.mtimeNs || sameTime(mtimeNs, live.mtimeNs))
      ? "KEPT"
      : "RESTORED";
  }

  /**
   * The mode that the step would give the file, as far as the comparison with `live` needs it: `Arrivals` may narrow it.
   * A restore of a tree in place may first close the directories, so there the live ones do not tell.
   */
  private async givenMode(source: SourceRevision, live: FileInfo, idle: RestoreStep): Promise<number> {
    const { request } = this.job;
    const mayBeNarrowed = live.mode !== source.mode && isNoWider(live.mode, source.mode);
    if (!mayBeNarrowed || !hasSameDigest(source, live) || (request.tree && kindOf(request).isInPlace))
      return source.mode;
    const sourceAudiences = await this.audiencesOf?.(source);
    if (!sourceAudiences) return source.mode;
    const { change } = await this.arrivals.guard({
      ...idle,
      sourceAudiences,
      change: this.changeTo(source, idle.path),
    });
    return change?.narrowedMode === live.mode ? live.mode : source.mode;
  }

  /**
   * Whether the live file already has the content and attributes that the restore would give it. Returns "unowned" if
   * only the owner or group differs, and the service lacks the privilege to restore that.
   */
  private async isSame(source: SourceRevision, live: FileInfo): Promise<boolean | "unowned"> {
    const { mode, mtimeNs = live.mtimeNs } = source;
    const { keepTimes, archive } = this.job.request;
    if (!hasSameDigest(source, live)) return false;
    const hasMode = mode === live.mode;
    if (!hasMode && (archive || live.externallyChanged || modeWithoutGroup(mode) !== live.mode)) return false;
    if (source.type !== live.type) return false;
    if (keepTimes && !sameTime(mtimeNs, live.mtimeNs)) return false;
    if (archive) return await this.hasEntryAttributes(source, live);
    if (source.path === live.path && source.revision === live.revision) return hasMode;
    const { content } = await this.intents.revision(source.path, source.revision, source.operation);
    const { content: now } = await this.intents.revision(live.path as FilePath, live.revision, live.operation);
    if (!content || !now) return false;
    const then =
      content.mode === mode ? content : { ...content, mode, acl: content.acl && withMode(content.acl, mode) };
    const found = completedBy(now, NO_ATTRIBUTES);
    // Privileges such as setuid bits are restored only at the file's original path, and only for its original owner.
    const restored = source.path === live.path ? allowedForOwner(then, now.owner) : withoutPrivileges(then);
    const has = (wanted: FileMetadata) => sameMetadata(found, wanted, "owner") && !lacksAttributes(found, wanted);
    if (isGroupLost(then.owner, now.owner) && has(withoutGroup(restored))) return "unowned";
    if (!hasMode || (!has(then) && !has(restored))) return false;
    return !isUnowned(then.owner, now.owner) || (volumeUser().uid !== 0 && "unowned");
  }

  /**
   * Whether the live file has the owner and extended attributes that its archive entry specifies. ACLs and system
   * attributes are not compared, since an import leaves them alone.
   */
  private async hasEntryAttributes({ at }: SourceRevision, live: FileInfo): Promise<boolean> {
    const path = live.path as FilePath;
    const wanted = at === undefined ? undefined : await this.dependencies.archives?.attributes(this.job.request, at);
    const { content: now } = await this.intents.revision(path, live.revision, live.operation);
    if (!wanted || !now) return false;
    const { owner = now.owner, xattrs } = wanted;
    return sameMetadata(now, { ...now, owner, xattrs: { ...xattrs?.set } });
  }

  /**
   * Whether both have the same content. A file that another program wrote has no recorded digest, and is hashed here.
   */
  private async hasBytes(source: SourceRevision, live: FileInfo): Promise<boolean> {
    if (source.link) return sameTarget(source.link, live.link);
    if (source.type !== "file" || live.type !== "file" || live.sizeBytes !== source.sizeBytes) return false;
    return sameBytes(await this.digestOf(source), await this.digestOf(live));
  }

  private async digestOf({ path, sha256, sizeBytes }: SourceRevision | FileInfo): Promise<Uint8Array> {
    if (sha256) return sha256;
    await using handle = (await this.dependencies.files.open(path as FilePath)).handle;
    return await digestOf(handle, sizeBytes, this.stop);
  }

  /**
   * Whether the path has changed since the job started. Call this after the stat of the live file: this check then
   * catches a change before the stat, and the step's precondition catches a change after it.
   */
  private async isChangedSinceStart(path: FilePath, live: FileInfo | undefined): Promise<boolean> {
    const { request, createTimeMs } = this.job;
    if (!request.allowWriters) return false;
    const changedMs = live?.ctimeNs
      ? Number(live.ctimeNs / 1_000_000n)
      : (await this.dependencies.revisions.head(path))?.record.timeMs;
    return (changedMs ?? 0) > createTimeMs;
  }

  private changeTo(source: SourceRevision, target: FilePath): StepChange {
    const { type, path, mode, rights, operation, at, stamp } = source;
    const kind = hasContent(type) ? "RESTORE" : "MAKE_DIRECTORY";
    const mtimeNs = this.job.request.keepTimes && type !== "symlink" ? source.mtimeNs?.toString() : undefined;
    return { kind, mode, rights, mtimeNs, operation, at, stamp, from: path === target ? undefined : path };
  }
}

const hasSameDigest = ({ sha256 }: SourceRevision, live: FileInfo): boolean =>
  sha256 !== undefined && live.sha256 !== undefined && sameBytes(sha256, live.sha256);

/** Compares mtimes with a tolerance, because a restored file may have got its mtime only to the microsecond. */
const sameTime = (oneNs: bigint, otherNs: bigint): boolean => Math.abs(Number(oneNs - otherNs)) < 2_000;
