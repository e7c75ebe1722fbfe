import { LockEndedError } from "../../errors/index.js";
import { isOperationId, type LeaseId } from "../../model/operation.js";
import { type FilePath, pathHash } from "../../model/paths/path.js";
import type { Fence } from "../../storage/protocol/fence.js";
import type { Resolution } from "../../storage/protocol/resolver.js";
import type { LockEntry } from "../leases/entry.js";
import type { Leases } from "../leases/leases.js";
import { type Broken, fromBrokenText, toBrokenText } from "./broken.js";
import type { Dependents } from "./dependents.js";
import { listLeases, releaseAll } from "./lease-queries.js";
import { mayBeKept } from "./record.js";
import type { LockRecords } from "./records.js";

/**
 * Breaks locks and leases of other callers (BreakLock), and stops the operations under them. A lease is an entry in the
 * lock tables in Redis. A client's lock is such an entry plus a lock file on the volume.
 */
export class Breaking {
  constructor(
    private readonly leases: Leases,
    private readonly records: LockRecords,
    private readonly dependents: Dependents,
    private readonly fence: Fence,
  ) {}

  /**
   * Breaks the lock or lease `id`. The order matters: its file is removed first, so that no new operation starts under
   * it. Then the operations under way are stopped or finished. Its entries in the lock tables go last, because that
   * wakes those who wait, and they must not be stopped. A repeated call with the same `requestId` returns the first
   * result. Throws LOCK_LOST when the lock had ended before.
   */
  async break(id: LeaseId, reason: string, requestId: string): Promise<Broken & { isRepeated: boolean }> {
    const lines = await listLeases(this.leases.quorum);
    const line = lines.find(({ entry, state }) => entry.id === id && state === "holding");
    if (!line) return { ...(await this.earlier(id, requestId)), isRepeated: true };
    const record = await this.records.recordOf(id);
    await this.records.remove([id]);
    const stopped = line.entry.owner.isClientLock ? await this.dependents.stopThoseOf(id) : await this.stop(line.entry);
    const users = lines.filter(({ entry, state }) => entry.under === id && state === "holding");
    const entries = [line, ...users].map(({ entry }) => entry);
    // Encode the reason into the release. The lock servers publish each release, so lock watchers see the reason.
    const why = `breaks.${Buffer.from(reason).toString("base64url")}`;
    for (const entry of entries) await releaseAll(this.leases.quorum, entry, why);
    const broken = { line, record, outcome: outcomeOf(stopped), requestId, reason };
    await this.records.mark(id, toBrokenText(broken)).catch(() => undefined); // a repeated call then gets LOCK_LOST
    return { ...broken, isRepeated: false };
  }

  /**
   * Aborts the operation that uses a lease, unless it has committed. A kept lease, or one on a tree, serves several
   * operations. Its present user is found as the owner of the batons (ownership records) of its paths.
   */
  private async stop({ id, owner: { operation }, targets }: LockEntry): Promise<Resolution[]> {
    const paths = [...new Set(targets.filter(({ mode }) => mode === "exclusive").map(({ path }) => path))];
    if (isOperationId(operation)) {
      const resolution = await this.fence.stop(operation, pathHash((paths[0] ?? "") as FilePath));
      // The operation releases its lease by itself, so the batons may belong to the next writer by now.
      if (resolution || !mayBeKept(id)) return resolution ? [resolution] : [];
    }
    return [...(await this.fence.raise(paths)).stopped.values()];
  }

  private async earlier(id: LeaseId, requestId: string): Promise<Broken> {
    const text = await this.records.marked(id);
    const broken = text === undefined ? undefined : fromBrokenText(id, text);
    if (broken?.requestId !== requestId) throw new LockEndedError({ lockId: id });
    return broken;
  }
}

/** Combines the outcomes of several operations. The result is COMMITTED only if every operation committed. */
function outcomeOf(resolutions: readonly Resolution[]): Broken["outcome"] {
  if (resolutions.length === 0) return undefined;
  return resolutions.every((each) => each === "COMMITTED") ? "COMMITTED" : "NOT_COMMITTED";
}
