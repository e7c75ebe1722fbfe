import assert from "node:assert/strict";
import { LimitExceededError, VolumeFullError } from "../../../errors/index.js";
import type { Content } from "../../../model/content.js";
import { baseRange, DELTA_CONTENT_BYTES_MIN, type RevisionId } from "../../../model/delta.js";
import type { Store } from "../../../storage/objects/store.js";
import { NotGroupedError } from "../../../storage/protocol/not-grouped.js";
import { codeOf, type LiveName, NotPlainError, unless, type Volume } from "../../../volume/volume.js";
import type { PathBase } from "../base.js";
import type { Contents } from "../contents.js";
import { idOf } from "../delta-planner.js";
import { intentOf, payloadOf } from "../group.js";
import type { LockedOperation } from "../locked-operation.js";
import type { StagedFile } from "../staged.js";
import { HAS_HARD_LINK, HAS_PRIVILEGES, hasPrivileges } from "./attributes.js";
import type { LogDigests } from "./log-digests.js";
import { MAY_NOT_WRITE, RestartAppend, RULE_READS } from "./restart-append.js";

/** An append within the file's last block needs no space. No file system in use has smaller blocks. */
const BLOCK_BYTES = 1024;

/**
 * The stage `execute` for an append in place (docs/internals/appends.md). It decides whether that is safe, and works out
 * the new content for the record. The bytes reach the file only after the commit point.
 */
export class Appending {
  constructor(
    private readonly volume: Volume,
    private readonly store: Store,
    private readonly digests: LogDigests,
    private readonly limits: { readonly inlineBytesMax: number; readonly uploadBytesMax: number },
    private readonly contents: Contents | undefined,
  ) {}

  /** Throws RestartAppend if the file has to be replaced. */
  async stage(locked: LockedOperation, base: PathBase, timeMs: number): Promise<StagedFile> {
    const { volume, limits } = this;
    const { intent, live, content: before, revision, inode } = base;
    const { operation } = locked.plan;
    const refusal = (reason: string) => new RestartAppend({ reason, inode: before ? inode : 0n });
    if (!before || !live) throw refusal("it did not exist");
    const reason = await this.obstacleOf(live, before);
    if (reason) throw refusal(reason);
    const hash = base.hash?.copy() ?? (await this.digests.of({ live, content: before, revision }, operation.signal));
    if (!hash && !base.external) throw new RestartAppend(undefined, revision);
    if (!hash) throw refusal("its new copy in the history does not read back");

    const members = [...(locked.group?.followers.map((follower) => follower.operation) ?? []), operation];
    const bytes = Buffer.concat(members.map(payloadOf));
    const sizeBytes = before.sizeBytes + bytes.length;
    if (sizeBytes > limits.uploadBytesMax)
      throw new LimitExceededError({ field: "data", limit: `${limits.uploadBytesMax} bytes in one file` });
    // A rule that refuses one member dissolves the group, and each member then gets its own answer.
    const rules = this.contents?.rulesOf(intent);
    if (rules?.needsOldBytes) throw refusal(RULE_READS);
    for (const member of members) rules?.checkAdded(payloadOf(member), sizeBytes);
    if (members.some((member) => !intentOf(member).hasDigest)) rules?.checkWithoutDigest();
    await this.checkSpace(before.sizeBytes, sizeBytes);
    await locked.attempt.stageAppend(bytes);

    const prefixes = members.map((member) => hash.update(payloadOf(member)).copy().digest());
    const sha256 = prefixes.pop();
    assert(sha256);
    const { isUnsteady: _, hardLink: __, ...attributes } = before;
    return {
      base,
      live,
      handle: undefined,
      inspected: undefined,
      isUnowned: false,
      content: { ...attributes, sha256, sizeBytes, body: await this.bodyOf(locked, base, before, bytes) },
      prefixes,
      inode,
      // The record must have the time that the volume will store, or the log would look changed.
      mtimeNs: BigInt(base.hasWholeSeconds ? timeMs - (timeMs % 1000) : timeMs) * 1_000_000n,
      inPlace: { offset: before.sizeBytes, mtimeNs: BigInt.asIntN(64, base.mtimeNs) },
      statLive: () => volume.stat(live).catch(() => undefined),
    };
  }

  /** What other programs have written since the base was read is no obstacle: the publisher only adds to it. */
  private async obstacleOf(live: LiveName, before: Content): Promise<string | undefined> {
    const { volume } = this;
    if (hasPrivileges(before)) return HAS_PRIVILEGES;
    try {
      await using file = await unless(["EACCES", "EPERM", "ETXTBSY"], volume.openWrite(live));
      if (!file) return MAY_NOT_WRITE;
      let stat = await file.stat();
      if (stat.links > 1) stat = (await volume.statOpen?.(live, file)) ?? stat;
      return stat.links > 1 ? HAS_HARD_LINK : undefined;
    } catch (error) {
      throw error instanceof NotPlainError || codeOf(error) === "ENOENT" ? new RestartAppend() : error;
    }
  }

  /** Refuses an append that would commit and then have to wait for space (I11). Its record takes as much again. */
  private async checkSpace(fromBytes: number, toBytes: number): Promise<void> {
    const blocks = Math.ceil(toBytes / BLOCK_BYTES) - Math.ceil(fromBytes / BLOCK_BYTES);
    const capacity = blocks > 0 ? await this.volume.space?.().capacity() : undefined;
    if (capacity && capacity.freeBytes < 2 * blocks * BLOCK_BYTES) throw new VolumeFullError(undefined);
  }

  private async bodyOf(
    locked: LockedOperation,
    base: PathBase,
    before: Content,
    own: Buffer,
  ): Promise<Content["body"]> {
    if (before.sizeBytes < DELTA_CONTENT_BYTES_MIN) {
      // Each record of a group would repeat the bytes of those before it.
      if (locked.group && own.length > this.limits.inlineBytesMax) throw new NotGroupedError();
      const chunks: Uint8Array[] = [];
      for await (const chunk of this.store.read(before)) chunks.push(chunk);
      return { inline: Buffer.concat([...chunks, own]) };
    }
    const { id } = locked.plan.operation;
    const runs = [...baseRange(0, before.sizeBytes), { source: "own" as const, offset: 0, length: own.length }];
    const delta = { deltaBase: idOf(base, id) as RevisionId, baseSha256: before.sha256, runs };
    return { own, delta, of: { operation: id, path: base.intent.path, revision: base.revision + 1 } };
  }
}
