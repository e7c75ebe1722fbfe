import { BackupVersionError, PreconditionFailedError } from "../errors/index.js";
import { linkRightsOf } from "../jobs/job-rights.js";
import type { RevisionInfo } from "../model/file-info.js";
import type { OperationId } from "../model/operation.js";
import type { Intent, LinkRights } from "../model/operation-request.js";
import type { FilePath } from "../model/paths/path.js";
import { liveFile } from "../past/live-file.js";
import { rightsOf } from "../past/stored-rights.js";
import { revisionsOf } from "../read/query/revisions.js";
import type { Head } from "../storage/protocol/heads.js";
import type { ArchiveIntent } from "./archives.js";
import type { RestoreDependencies } from "./dependencies.js";
import type { RestoreJob } from "./job.js";
import { kindOf } from "./kinds.js";
import { switchIntent } from "./release-switch.js";
import type { RestoreStep, StepChange } from "./step.js";

const precondition = { etag: undefined, ifRevision: undefined };

/**
 * Turns the planned steps of a restore job into intents, the single-path requests that the write pipeline takes. It
 * also checks that the job's caller has permission for each step.
 */
export class RestoreIntents {
  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: RestoreJob,
  ) {}

  get linkRights(): LinkRights {
    return linkRightsOf(this.dependencies.rights, this.job);
  }

  /**
   * Throws PERMISSION_DENIED unless the caller may run the step. A step that creates a missing parent is checked
   * against the path that needs the parent (`serves`).
   */
  permit({ path, change, discards, serves = path }: RestoreStep): void {
    const { dependencies, job } = this;
    if (!change) return;
    if (discards) dependencies.rights.demand(job, "administer", "");
    if (change.from || job.request.undo) dependencies.rights.demand(job, "read", change.from ?? serves);
    const { rights } = kindOf(job.request);
    const makesDirectory = change.kind === "MAKE_DIRECTORY" && !change.keepsDirectory;
    const needed = change.switchText ? "write" : rights[makesDirectory ? "makeDirectory" : "change"];
    if (change.kind === "DELETE" || change.kind === "REMOVE_DIRECTORY") dependencies.rights.demand(job, "delete", path);
    else dependencies.rights.demand(job, needed, serves);
  }

  /** Like `permit`, but returns false instead of throwing. */
  allows(step: RestoreStep): boolean {
    try {
      this.permit(step);
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Builds a file's intent from the metadata in its step; undefined if the step lacks that metadata. Unlike `of`, it
   * does not read the source revision's record. The transaction does that later, together with its other reads.
   */
  planned({ path, type, sizeBytes, sourceRevision: revision, change }: RestoreStep): Intent | undefined {
    if (!change?.operation || type !== "file" || change.mode === undefined) return undefined;
    const { kind, mode, operation, hardLink, from = path } = change;
    if (this.job.request.keepTimes && change.mtimeNs === undefined) return undefined;
    const mtimeNs = change.mtimeNs === undefined ? undefined : BigInt(change.mtimeNs);
    const find = async () => {
      const { content } = await this.revision(from, revision, operation);
      if (!content) throw new BackupVersionError({ path: from, revision });
      return content;
    };
    const source = { from: "revision" as const, path: from, revision, sizeBytes, operation, find };
    return { path, kind, source, isLink: false, mode, mtimeNs, hardLink, precondition };
  }

  /** As `of`, for a transaction. */
  async joined(step: RestoreStep, change: StepChange, made?: Head): Promise<ArchiveIntent> {
    const intent = await this.of(step, change, made, true);
    // A transaction applies content rules to ranges before it stages a file, while its time limit runs.
    return this.dependencies.contents?.rules.at(step.path) ? { ...intent, range: undefined } : intent;
  }

  /** Reads the records of the steps' source revisions in one batch. Some results may be missing. */
  sourcesOf(steps: readonly RestoreStep[]): Promise<(Head | undefined)[]> {
    return this.dependencies.heads.headsAt(
      steps.map(
        ({ path, sourceRevision: revision, change }) =>
          change?.operation && { operation: change.operation, path: change.from ?? path, revision },
      ),
    );
  }

  /**
   * Builds the intent of a step, without a precondition. If the caller has already read the source revision's record
   * (see `sourcesOf`), it passes that as `made`, which saves a read.
   */
  async of(step: RestoreStep, change: StepChange, made?: Head, isJoined = false): Promise<Intent> {
    if (change.switchText) return switchIntent(step, change.switchText);
    const { archives } = this.dependencies;
    const plain = await (archives && change.at !== undefined
      ? archives.intent(this.job.request, step.path, change.at, isJoined)
      : this.plainOf(step, change, made));
    const intent = { ...plain, mode: change.narrowedMode ?? plain.mode };
    if (change.kind === "MAKE_DIRECTORY" && change.mtimeNs && this.job.request.keepTimes)
      return { ...intent, directoryTimeNs: BigInt(change.mtimeNs) };
    return change.hardLink ? { ...intent, hardLink: change.hardLink } : intent;
  }

  private async plainOf(
    { path, sourceRevision: revision }: RestoreStep,
    change: StepChange,
    made?: Head,
  ): Promise<Intent> {
    const { request } = this.job;
    const { kind, mode, keepsDirectory = false, from = path } = change;
    if (kind === "ATTRIBUTES") return { path, kind, mode, source: { from: "base" }, mtimeNs: "keep", precondition };
    if (kind !== "RESTORE")
      return { path, kind, mode, rights: rightsOf(change.rights), keepsDirectory, source: undefined, precondition };
    if (change.stamp) return await this.copyOf(from, change.stamp, path);
    const { content, mtimeNs } = revisionIn(made, revision) ?? (await this.revision(from, revision, change.operation));
    if (!content) throw new BackupVersionError({ path: from, revision });
    const source = {
      from: "revision" as const,
      path: from,
      revision,
      sizeBytes: content.sizeBytes,
      find: async () => content,
    };
    const isLink = content.link !== undefined;
    return {
      path,
      kind,
      source,
      isLink,
      mode: kindOf(request).plansModes ? mode : content.mode,
      mtimeNs: request.keepTimes ? mtimeNs : undefined,
      precondition,
    };
  }

  /** Copies a file or link that has no revision, if it is still as the plan saw it. */
  private async copyOf(from: FilePath, stamp: string, path: FilePath): Promise<Intent> {
    const changed = () =>
      new PreconditionFailedError({ path: from, condition: "etag", wanted: stamp, found: undefined });
    const { read, mtimeNs, ...attributes } = await liveFile(this.dependencies.volume, from, stamp, changed);
    const { mode, link } = attributes;
    const open = async () => ({ content: undefined, attributes, read });
    const source = { from: "copy" as const, path: from, revision: 0, check: async () => undefined, open };
    return {
      path,
      kind: "COPY",
      source: { ...source, link: async () => link },
      isLink: link !== undefined,
      mode,
      mtimeNs: this.job.request.keepTimes ? mtimeNs : undefined,
      precondition,
    };
  }

  /**
   * Reads a revision directly from the record of `operation`, which is faster than a lookup by path. If that fails, it
   * falls back to the lookup by path, which throws the appropriate error.
   */
  async revision(path: FilePath, revision: number, operation: OperationId | undefined): Promise<RevisionInfo> {
    const made = operation && (await this.dependencies.heads.headAt(path, operation, revision).catch(() => undefined));
    const found = revisionIn(made, revision) ?? (await this.dependencies.revisions.find(path, revision));
    // The path's history was purged after planning, and a new file has reused the revision number.
    if (operation && found.record.operation !== operation) throw new BackupVersionError({ path, revision });
    return found;
  }
}

const revisionIn = (made: Head | undefined, revision: number): RevisionInfo | undefined =>
  made && revisionsOf(made.change.path, made).find((each) => each.revision === revision && each.content);
