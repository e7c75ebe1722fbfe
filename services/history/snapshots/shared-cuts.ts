import { CallerQueues } from "../../admission/caller-queues.js";
import type { Permit } from "../../admission/shares.js";
import { isIncarnationId } from "../../model/operation.js";
import { isWithin } from "../../model/paths/path.js";
import { namesIn } from "../../storage/protocol/names.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest } from "../manifest/manifest.js";
import type { ConsistentCuts } from "./consistent-cuts.js";

/** The most snapshots that share a cut. They are added in one update of the manifest. */
const SHARED_MAX = 256;
/** With more records than this in the journals, a cut costs less than reading them again for each snapshot. */
const UNPACKED_MAX = 64;

/** Adds a snapshot to a manifest whose packs have its tree as it was at one moment. It may run again. */
type Use = (manifest: Manifest) => Promise<Manifest>;

interface Waiter {
  readonly use: Use;
  /** Aborted when a cut has served it, which ends its wait for a cut of its own. */
  readonly served: AbortController;
  /** What `use` has thrown in that cut. */
  refusal?: { readonly error: unknown } | undefined;
}

/**
 * Gives each snapshot a manifest in which its tree is consistent, for as few updates as possible.
 *
 * A tree of which no journal has an unpacked record needs no cut: the packs have all its changes, so they show it as it
 * was when the manifest was read. All other snapshots that wait share the next cut. Each has arrived before that cut is
 * announced, so the cut has all that was acknowledged before its call (H17).
 */
export class SharedCuts {
  private readonly waiting = new Set<Waiter>();
  /** Each caller waits for only one commit at a time, so that its many snapshots do not hold up another's. */
  private readonly callers = new CallerQueues(1);

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly cuts: ConsistentCuts,
    private readonly compact: (signal: AbortSignal) => Promise<void>,
  ) {}

  /** Commits what `use` returns, durably. */
  async commit(tree: string, use: Use, permit: Permit, signal: AbortSignal | undefined): Promise<void> {
    signal?.throwIfAborted();
    if (await this.commitIfPacked(tree, use, permit, signal)) return;
    const waiter: Waiter = { use, served: new AbortController() };
    const { signal: served } = waiter.served;
    this.waiting.add(waiter);
    try {
      const ended = signal ? AbortSignal.any([signal, served]) : served;
      await this.callers.run(permit, ended, () => this.lead(waiter, ended));
    } catch (error) {
      if (!served.aborted) throw error;
    } finally {
      this.waiting.delete(waiter);
    }
    if (waiter.refusal) throw waiter.refusal.error;
  }

  private async commitIfPacked(
    tree: string,
    use: Use,
    permit: Permit,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    const { volume, archive } = this.dependencies;
    // The client of a network volume may not show what another host has just appended to its journal.
    if (volume.kind !== "local") return false;
    // An update that changes nothing costs a turn and an fsync, so look before it, too.
    if (!(await this.isPacked((await archive.manifests.current()).manifest, tree))) return false;
    const update = () =>
      archive.manifests.update(async (now) => ((await this.isPacked(now, tree)) ? await use(now) : undefined));
    return await this.callers.run(permit, signal, () => this.cuts.inTurn(signal, update));
  }

  /** The answer holds only if the generation is still that of `manifest` afterwards: compaction removes records. */
  private async isPacked({ journals: marks }: Manifest, tree: string): Promise<boolean> {
    const { volume, journals } = this.dependencies;
    let count = 0;
    for (const incarnation of (await namesIn(volume, "journal")).filter(isIncarnationId)) {
      const mark = marks[incarnation];
      if (mark?.isOver) continue;
      for await (const scanned of journals.scan(incarnation, mark && { ...mark, isFinal: false })) {
        const changes = scanned.type === "operation" ? scanned.record.changes : [];
        if (++count > UNPACKED_MAX || changes.some(({ path }) => isWithin(path, tree) || isWithin(tree, path)))
          return false;
      }
    }
    return true;
  }

  /** Takes a cut for `leader` and for those that wait when its turn comes. If it fails, they take their own. */
  private lead(leader: Waiter, signal: AbortSignal): Promise<void> {
    const { waiting } = this;
    let sharers: Waiter[] = [];
    return this.cuts.take({
      signal,
      onBegun: () => {
        sharers = [...new Set([leader, ...waiting])].slice(0, SHARED_MAX);
      },
      compact: () => this.compact(signal),
      use: async (first) => {
        let manifest = first;
        for (const each of sharers.filter((one) => waiting.has(one)))
          try {
            each.refusal = undefined;
            manifest = await each.use(manifest);
          } catch (error) {
            // A snapshot that is refused, as for its name, does not fail the others.
            each.refusal = { error };
          }
        return manifest;
      },
      onCommitted: () => {
        for (const each of sharers) if (waiting.delete(each)) each.served.abort();
      },
    });
  }
}
