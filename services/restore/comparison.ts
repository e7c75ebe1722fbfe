import { NO_ACL } from "../model/acl.js";
import { sameAcl, sameBytes, sameXattrs } from "../model/content.js";
import { allOf } from "../model/each.js";
import type { FileInfo } from "../model/file-info.js";
import { type FilePath, parentOf } from "../model/path.js";
import { digestOf } from "../storage/objects/store.js";
import { outsideSinceMs } from "../storage/protocol/heads.js";
import type { RestoreDependencies } from "./dependencies.js";
import type { FoundDirectories } from "./found-directories.js";
import type { Intents } from "./intents.js";
import type { Job } from "./job.js";
import type { Selected, SourceRevision } from "./selected.js";
import { failed, left, type Step, stateOf } from "./step.js";

const UNKNOWN =
  "It was made from outside the service and has changed since that point, so whether it existed then is not known. It was left as it is.";
const unknownBefore = (oldest: number): string =>
  `It was made from outside the service, and its content at that point is not known. It was left as it is; revision ${oldest} is the oldest one kept.`;
const SINCE_START =
  "It was changed after the restore had started, and was left as it is. Restore it again to replace that change.";

/** Compares what a path should hold with what it holds, and applies the overwrite policy. Changes nothing. */
export class Comparison {
  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: Job,
    private readonly intents: Intents,
    private readonly directories: FoundDirectories,
  ) {}

  async stepsOf(batch: readonly Selected[]): Promise<Step[]> {
    // After a failure each path has a look of its own, so that it fails only that one.
    const lives = await this.livesAt(batch.map(({ target }) => target)).catch(() => undefined);
    return await allOf(batch.map((selected) => this.stepOf(selected, lives)));
  }

  private async stepOf(selected: Selected, lives: Map<FilePath, FileInfo | undefined> | undefined): Promise<Step> {
    const { target: path, source, problem, note } = selected;
    const { type = "file", revision: sourceRevision = 0, sizeBytes = 0 } = source ?? {};
    const idle: Step = { path, type, action: "UNCHANGED", revision: 0, sourceRevision, sizeBytes, note };
    if (problem) return failed(idle, problem);
    try {
      const live = (lives ?? (await this.livesAt([path]))).get(path);
      const step = await this.decide(selected, live, { ...idle, revision: live?.revision ?? 0, seen: stateOf(live) });
      if (step.change && (await this.isChangedSinceStart(path, live))) return left(step, SINCE_START);
      // Before anything is removed or made for a file that is then rejected. An archive is read only once, later.
      if (step.change?.operation)
        await this.dependencies.contents?.checkExpected(await this.intents.of(step, step.change));
      return step;
    } catch (error) {
      return failed(idle, error);
    }
  }

  /** One look at a lost directory answers for all files in it. */
  private async livesAt(paths: readonly FilePath[]): Promise<Map<FilePath, FileInfo | undefined>> {
    const byParent = [...Map.groupBy(paths, parentOf)];
    const found = await allOf(byParent.map(([parent]) => this.directories.isThere(parent)));
    const possible = byParent.flatMap(([, inside], at) => (found[at] ? inside : []));
    const lives = await this.dependencies.files.peekAll(possible);
    return new Map(possible.map((path, at) => [path, lives[at]]));
  }

  private async decide(selected: Selected, live: FileInfo | undefined, idle: Step): Promise<Step> {
    const { target, source, isLeft, oldest, note } = selected;
    if (source?.type !== "directory" && live && (await this.wasThereThen(live, target)))
      return { ...idle, sizeBytes: live.sizeBytes };
    if (source) return await this.toward(source, live, idle);
    if (isLeft)
      return left({ ...idle, sizeBytes: live?.sizeBytes ?? 0 }, note ?? (oldest ? unknownBefore(oldest) : UNKNOWN));
    return live?.type === "file" ? { ...idle, action: "DELETED", change: { kind: "DELETE" } } : idle;
  }

  private async toward(source: SourceRevision, live: FileInfo | undefined, idle: Step): Promise<Step> {
    const action = live ? await this.byPolicy(source, live) : "RESTORED";
    if (action !== "RESTORED") return { ...idle, action };
    const { type, path, mode, rights, operation, at } = source;
    const kind = type === "file" ? "RESTORE" : "MAKE_DIRECTORY";
    return {
      ...idle,
      action,
      change: { kind, mode, rights, operation, at, from: path === idle.path ? undefined : path },
    };
  }

  private async byPolicy(source: SourceRevision, live: FileInfo): Promise<"RESTORED" | "UNCHANGED" | "KEPT"> {
    const { overwrite } = this.job.request;
    if (source.type === "directory" && live.type === "directory") return "UNCHANGED";
    if (overwrite === "never") return "KEPT";
    if (await this.isSame(source, live)) return "UNCHANGED";
    if (overwrite === "if-changed" && (await this.hasBytes(source, live))) return "KEPT";
    const mtimeNs = source.mtimeNs ?? BigInt(source.timeMs) * 1_000_000n;
    return overwrite === "if-newer" && (mtimeNs < live.mtimeNs || sameTime(mtimeNs, live.mtimeNs))
      ? "KEPT"
      : "RESTORED";
  }

  /** Whether the live file has all that the restore would give it. Only root can restore the owner. */
  private async isSame(source: SourceRevision, live: FileInfo): Promise<boolean> {
    const { sha256, mtimeNs = live.mtimeNs } = source;
    const { keepTimes, archive } = this.job.request;
    if (!sha256 || !live.sha256 || !sameBytes(sha256, live.sha256) || source.mode !== live.mode) return false;
    if (keepTimes && !sameTime(mtimeNs, live.mtimeNs)) return false;
    // The other attributes of an archive's entry are not known here.
    if (archive) return false;
    if (source.path === live.path && source.revision === live.revision) return true;
    const { content: then } = await this.intents.revision(source.path, source.revision, source.operation);
    const { content: now } = await this.intents.revision(live.path as FilePath, live.revision, live.operation);
    if (!then || !now || !sameXattrs(now.xattrs, then.xattrs) || !sameAcl(then, now.acl ?? NO_ACL)) return false;
    return (now.owner.uid === then.owner.uid && now.owner.gid === then.owner.gid) || process.geteuid?.() !== 0;
  }

  /** A file of another program has no recorded digest, so it is read. */
  private async hasBytes({ sha256, sizeBytes }: SourceRevision, live: FileInfo): Promise<boolean> {
    if (!sha256 || live.type !== "file" || live.sizeBytes !== sizeBytes) return false;
    if (live.sha256) return sameBytes(sha256, live.sha256);
    await using handle = (await this.dependencies.files.open(live.path as FilePath)).handle;
    return sameBytes(sha256, await digestOf(handle, sizeBytes));
  }

  /** Whether the live file was made past the service and was there at the point already. It then stays. */
  private async wasThereThen({ revision, inode, mtimeNs, ctimeNs }: FileInfo, path: FilePath): Promise<boolean> {
    const { target, archive, asOfMs } = this.job.request;
    if (revision > 0 || target !== undefined || archive || !inode || !ctimeNs) return false;
    return outsideSinceMs({ inode, mtimeNs, ctimeNs }, await this.dependencies.revisions.head(path)) <= asOfMs;
  }

  /** Asked after the look at the live file, so that each change meets either this or the precondition of the step. */
  private async isChangedSinceStart(path: FilePath, live: FileInfo | undefined): Promise<boolean> {
    const { request, createTimeMs } = this.job;
    if (!request.allowWriters) return false;
    const changedMs = live?.ctimeNs
      ? Number(live.ctimeNs / 1_000_000n)
      : (await this.dependencies.revisions.head(path))?.record.timeMs;
    return (changedMs ?? 0) > createTimeMs;
  }
}

/** The service sets times to a microsecond. */
const sameTime = (oneNs: bigint, otherNs: bigint): boolean => Math.abs(Number(oneNs - otherNs)) < 2_000;
