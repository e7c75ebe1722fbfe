import assert from "node:assert/strict";
import {
  AlreadyExistsError,
  ChangedMeanwhileError,
  LimitExceededError,
  PathNotPlainError,
} from "../../errors/index.js";
import type { Announcer } from "../../index/feed/announcer.js";
import { withMoveEnds } from "../../model/move.js";
import type { OperationId } from "../../model/operation.js";
import { isCreateOnly, isGuarded } from "../../model/operation-request.js";
import type { Receipt } from "../../model/receipt.js";
import type { OperationRecord, PathChange } from "../../model/record.js";
import type { Warnings } from "../../model/warnings.js";
import { type Clock, timeAfter } from "../../storage/protocol/clock.js";
import type { Heads } from "../../storage/protocol/heads.js";
import { deniedAt } from "../../volume/denied.js";
import type { VolumeKind } from "../../volume/kind.js";
import { looksAlike } from "../../volume/unchanged.js";
import { codeOf, type Stat } from "../../volume/volume.js";
import type { Base, PathBase } from "./base.js";
import { beginsAgain, expectedOf, RestlessError } from "./disturbances.js";
import { recordsOf } from "./group-records.js";
import type { LockedOperation } from "./locked-operation.js";
import { PermissionChanges } from "./permission-changes.js";
import type { Plan } from "./plan.js";
import type { StagedFile } from "./staged.js";
import type { Verified } from "./verify.js";

/**
 * The last stage of the write pipeline. It appends the operation's record to the journal, and commits by one rename or
 * link. It then moves any remaining files to their live paths, and releases the batons (per-path ownership records).
 * The record is durable before the change is visible (I1).
 */
export class Commit {
  /** How many operations wait for the journal. */
  private journaling = 0;

  constructor(
    private readonly heads: Heads,
    private readonly announcer: Announcer,
    private readonly clock: Pick<Clock, "nowMs" | "meet"> = { nowMs: async () => Date.now(), meet: () => undefined },
    private readonly kind: VolumeKind = "local",
  ) {}

  async run(plan: Plan, locked: LockedOperation, base: Base, verified: Verified): Promise<Receipt> {
    const { operation } = plan;
    const { attempt } = locked;
    const whole = this.record(plan, locked, base, verified, await this.clock.nowMs());
    const followers = locked.group ? recordsOf(locked.group, whole, verified.files[0]?.prefixes ?? []) : [];
    const record = followers.pop() ?? whole;
    for (const { content, revision } of base.paths)
      assert(content === undefined || revision > 0, "I4: the base is not a revision that can be restored");
    locked.assertHeld();

    const announcement = this.announcer.begin([...base.notIndexed, ...followers, record]);
    locked.announcement = announcement;
    // Decide whether to defer the baton's release (see `keepsBaton`). Never defer it for a change under a client's
    // lock: the next lock on the path would find the baton held, and would have to resolve this operation.
    const keepsBaton = operation.underLock === undefined && this.keepsBaton(locked, base, record);
    attempt.expect(expectedOf(operation, base, verified, this.kind === "local"), verified.files[0]?.live);
    this.journaling += 1;
    try {
      announcement.journaled(await attempt.journal(record, followers));
    } catch (error) {
      if (error instanceof RangeError) throw new LimitExceededError({ field: "operations", limit: error.message });
      throw error;
    } finally {
      this.journaling -= 1;
    }
    const linked = verified.files.find((file) => file?.ctimes);
    if (linked) await linked.ctimes?.before();
    await this.commit(locked, base, verified, keepsBaton);
    // The operation has committed, whatever fails from here on.
    const isKept = keepsBaton && attempt.keepBaton(() => announcement.finished());
    // A baton that is not kept is released during the answer, where that takes a round trip.
    const isLate = !isKept && this.kind === "network" && attempt.parts.length > 0;
    let published: readonly (Stat | undefined)[];
    try {
      published = await attempt.finish(isLate ? () => announcement.finished() : undefined);
    } catch (error) {
      announcement.committed();
      throw error;
    }
    const [first] = verified.files;
    if (first?.statLive) published = [await first.statLive()];
    if (linked) this.remember(linked, operation.id, await linked.ctimes?.after(linked.base.intent.path));
    if (isKept || isLate) announcement.committed();
    else announcement.finished();
    locked.committed();
    for (const [part, file] of verified.files.entries()) if (file) this.remember(file, operation.id, published[part]);
    const caveats = caveatsOf(base, verified, attempt.warnings);
    return { operation: operation.id, requestId: operation.requestId, record, replayed: false, ...caveats };
  }

  /**
   * Whether to keep the baton for the path's next change, which saves a rename. On a local volume, an immediate release
   * is cheap, because it shares a round trip to the I/O thread with the commit. A deferred release may need its own
   * round trip. So there the baton is kept only under load, for a path that changes often.
   */
  private keepsBaton({ attempt }: LockedOperation, { paths }: Base, { timeMs }: OperationRecord): boolean {
    if (this.kind === "network") return attempt.mayKeepBaton();
    return this.journaling > 0 && attempt.mayKeepBaton(timeMs - (paths[0]?.head?.record.timeMs ?? 0));
  }

  /**
   * Caches the published file's stat, so that the next operation can recognize the file as unchanged without reading
   * it. If the size or mtime is not what was written, another program has already modified the file. Caching that stat
   * would hide the modification.
   */
  private remember({ base, content, mtimeNs }: StagedFile, operation: OperationId, published?: Stat): void {
    if (published && looksAlike({ mtimeNs, sizeBytes: content.sizeBytes }, published))
      this.heads.remember(base.intent.path, operation, published);
  }

  private async commit(locked: LockedOperation, base: Base, verified: Verified, keepsBaton: boolean): Promise<void> {
    const [first] = base.paths as [PathBase, ...PathBase[]];
    const { path } = first.intent;
    // Another program may create the file at the same moment, and a network volume's cache may hide one.
    const isNew = !first.content;
    try {
      const overridesMode = !isGuarded(first.intent, locked.plan.operation);
      await locked.attempt.commit(verified.files[0]?.live, { isNew, keepsBaton, overridesMode });
    } catch (error) {
      if (codeOf(error) === "EEXIST" && isCreateOnly(first.intent)) throw new AlreadyExistsError({ path });
      if (error instanceof ChangedMeanwhileError || (codeOf(error) === "EEXIST" && isNew)) {
        if (beginsAgain(locked.plan.operation.intents)) await locked.attempt.unstageUploads();
        const changed = error instanceof ChangedMeanwhileError ? error : new ChangedMeanwhileError({ path });
        const found = base.paths.find(({ intent }) => intent.path === changed.metadata.path);
        throw found?.external && found.content?.isUnsteady ? new RestlessError({ path: found.intent.path }) : changed;
      }
      // A directory has appeared at the path since it was checked, perhaps as the parent of another operation's file.
      if (codeOf(error) === "EISDIR") throw new PathNotPlainError({ path, what: "directory" });
      throw deniedAt(path, error);
    }
  }

  private record(plan: Plan, locked: LockedOperation, base: Base, verified: Verified, nowMs: number): OperationRecord {
    const { operation } = plan;
    const heads = base.paths.flatMap(({ head }) => head ?? []);
    for (const { record, change } of heads) this.clock.meet(record, change, nowMs);
    const copies = new Map<string, bigint>();
    for (const file of verified.files) {
      const source = file?.base.intent.source;
      if (file?.copyInode && source?.from === "path") copies.set(source.path, file.copyInode);
    }
    const changes = base.paths.map((path, part): PathChange => {
      const file = verified.files[part];
      const made = verified.directories[part];
      const parents = verified.parents?.[part];
      const { intent, head, external } = path;
      return {
        path: intent.path,
        kind: intent.kind,
        epoch: locked.attempt.batonOf(intent.path).epoch,
        baseOperation: locked.attempt.batonOf(intent.path).last,
        baseRevision: head?.change.revision ?? 0,
        external,
        ...(path.isStoredAgain && { isStoredAgain: true }),
        revision: path.revision + 1,
        content: file?.content,
        createOnly: isCreateOnly(intent),
        inode: file?.inode ?? copies.get(intent.path) ?? 0n,
        mtimeNs: file?.mtimeNs ?? intent.directoryTimeNs ?? (intent.kind === "REMOVE_DIRECTORY" ? path.mtimeNs : 0n),
        sourceRevision: intent.source?.from === "revision" ? intent.source.revision : 0,
        backupRevision: path.content ? path.revision : 0,
        directoryMode: made?.mode ?? (intent.kind === "REMOVE_DIRECTORY" ? (intent.mode ?? 0) : 0),
        directoryRights: made?.rights,
        ...(parents && { parents }),
        ...(file?.inPlace && { inPlace: file.inPlace }),
        ...(made?.before && { directoryBefore: made.before }),
      };
    });
    return {
      operation: operation.id,
      requestId: operation.requestId,
      identity: operation.identity,
      requestSha256: operation.requestSha256,
      // Date the revisions at the commit, not at the start. Otherwise a restore to a time in between would include
      // changes that were not visible yet.
      timeMs: timeAfter(
        nowMs,
        heads.map(({ record }) => record.timeMs),
      ),
      changes: withMoveEnds(
        base.paths.map(({ intent }) => intent),
        changes,
      ),
      labels: operation.labels,
      traceId: operation.traceId,
    };
  }
}

/**
 * The warnings for the response, usually none. `unowned` lists paths that could not get their intended owner, and
 * `stripped` those that lost other attributes.
 */
function caveatsOf({ paths }: Base, { files, directories }: Verified, warnings: Warnings): Partial<Receipt> {
  const pathsThat = (flag: "isUnowned" | "isStripped") =>
    paths.flatMap(({ intent }, part) => ((files[part] ?? directories[part])?.[flag] ? intent.path : []));
  const unowned = pathsThat("isUnowned");
  const stripped = pathsThat("isStripped");
  const changes = new PermissionChanges(warnings);
  for (const [part, { intent, stat }] of paths.entries()) {
    const [file, directory] = [files[part], directories[part]];
    if (file && !file.content.link) changes.noteFile(intent, stat, { mode: file.content.mode, inode: file.inode });
    if (directory?.before) changes.noteDirectory(intent.path, directory.before, directory);
  }
  return {
    ...(unowned.length > 0 && { unowned: new Set(unowned) }),
    ...(stripped.length > 0 && { stripped: new Set(stripped) }),
    ...(warnings.stored && { warnings }),
    ...changes.counts,
  };
}
