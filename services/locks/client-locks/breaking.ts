import { LockEndedError } from "../../errors/index.js";
import { isOperationId, type LeaseId, type OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Fence } from "../../storage/protocol/fence.js";
import type { Resolution } from "../../storage/protocol/resolver.js";
import type { LockEntry } from "../leases/entry.js";
import type { Leases } from "../leases/leases.js";
import { type Broken, fromBrokenText, toBrokenText } from "./broken.js";
import { errorPathOf, listLeases, releaseAll } from "./lease-queries.js";
import type { LockRecords } from "./records.js";

/**
 * Breaks locks and leases of other callers (BreakLock), and stops the operations under them. A lease is an entry in the
 * lock tables in Redis. A client's lock is such an entry plus a lock file on the volume.
 */
export class Breaking {
  constructor(
    private readonly leases: Leases,
    private readonly records: LockRecords,
    private readonly fence: Fence,
  ) {}

  /**
   * Breaks the lock or lease `id`. The order matters: its file is removed first, so that no new operation starts under
   * it, then its entries in the lock tables; then operations under way are stopped or finished. A repeated call with
   * the same `requestId` returns the first result. Throws LOCK_LOST when the lock had ended before.
   */
  async break(id: LeaseId, reason: string, requestId: string): Promise<Broken & { isRepeated: boolean }> {
    const lines = await listLeases(this.leases.quorum);
    const line = lines.find(({ entry, state }) => entry.id === id && state === "holding");
    if (!line) return { ...(await this.earlier(id, requestId)), isRepeated: true };
    const record = await this.records.recordOf(id);
    await this.records.remove([id]);
    const users = lines.filter(({ entry, state }) => entry.under === id && state === "holding");
    const entries = [line, ...users].map(({ entry }) => entry);
    // Encode the reason into the release. The lock servers publish each release, so lock watchers see the reason.
    const why = `breaks.${Buffer.from(reason).toString("base64url")}`;
    for (const entry of entries) await releaseAll(this.leases.quorum, entry, why);
    const stopped = await this.stop(entries);
    const broken = { line, record, outcome: outcomeOf([...stopped.values()]), requestId, reason };
    await this.records.mark(id, toBrokenText(broken)).catch(() => undefined); // a repeated call then gets LOCK_LOST
    return { ...broken, isRepeated: false };
  }

  /**
   * Ends the operations that are in progress on the paths of `entries`. Each is aborted, unless it has already
   * committed. First, `fence.stop` handles the operations that the entries name as their owners. Then `fence.raise`
   * takes the baton (ownership record) of each exclusively locked path, which ends any other operation that owns one.
   */
  private async stop(entries: readonly LockEntry[]): Promise<ReadonlyMap<OperationId, Resolution>> {
    const stopped = new Map<OperationId, Resolution>();
    for (const { owner, targets } of entries) {
      const { operation } = owner;
      if (!isOperationId(operation)) continue;
      const resolution = await this.fence.stop(operation, errorPathOf(targets) as FilePath);
      if (resolution) stopped.set(operation, resolution);
    }
    const targets = entries.flatMap((entry) => entry.targets).filter(({ mode }) => mode === "exclusive");
    const raised = await this.fence.raise([...new Set(targets.map(({ path }) => path))]);
    return new Map([...raised.stopped, ...stopped]);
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
