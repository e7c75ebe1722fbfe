/**
 * The head tables are an LSM tree with one entry ("head") for each path. A path is "due" for a retention check once the
 * `dueMs` of its entry has passed. Whole trees are due if the manifest lists them in `dueTrees`, for example after a
 * policy change.
 */

import { isDeepStrictEqual } from "node:util";
import { isBelow, isWithin } from "../../model/paths/path.js";
import { type HeadEntry, NEVER_MS } from "../../storage/journal/packed.js";
import type { HistoryDependencies } from "../dependencies.js";
import { dueMsOf, fromRow, type HeadRow } from "../heads/entry.js";
import { mergeSorted } from "../heads/merged.js";
import type { ListedTable, Manifest } from "../manifest/manifest.js";
import type { Block } from "../packs/block.js";
import { OvertakenError, successorOf } from "../writers/new-pack.js";
import { commitPacks, newTable, rowsOf } from "../writers/new-table.js";
import { addTo, type RetentionPlan, sumOf, type Tallies } from "./plan.js";

/** How many updated head entries are buffered before they are written as a new table. */
const ENTRIES_MAX = 20_000;
/** After finishing a due tree, a scan commits only if it has checked this many paths, or the tree was the last. */
export const JUDGED_MIN = 5_000;

export const isScanDue = ({ heads = [], dueTrees = [] }: Manifest, nowMs: number): boolean =>
  dueTrees.length > 0 || heads.some(({ dueMs }) => dueMs <= nowMs);

/**
 * One retention pass over the paths that are due. It removes nothing. Throws OvertakenError.
 *
 * Nothing of a path can expire before the `dueMs` of its head entry. The minimum `dueMs` is stored for each block and
 * each table, so an idle replica compares a few numbers and opens no pack.
 *
 * Invariant: every expired change belongs to a path that is due, or is counted in its pack's `expired` estimate (H14).
 * So a scan advances `dueMs` and raises the estimates in the same manifest update. The estimates trigger rewrites.
 */
export class RetentionScan {
  /** The plan's manifest at first, then the one that this scan last committed. */
  private manifest: Manifest;
  private entries: HeadEntry[] = [];
  private readonly tallies: Tallies = new Map();

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly plan: RetentionPlan,
  ) {
    this.manifest = plan.manifest;
  }

  /** The generation on which this scan's next commit builds. */
  get generation(): number {
    return this.manifest.generation;
  }

  async run(): Promise<void> {
    const { tables } = this.dependencies.archive;
    const { nowMs, throttle } = this.plan;
    // Handle only the trees that were due in the plan's manifest. A tree that became due later may have newer policies,
    // pins or holds than this plan applies.
    const { dueTrees = [] } = this.manifest;
    const tops = dueTrees.filter(({ path }) => !dueTrees.some((other) => isBelow(path, other.path)));
    let done: typeof tops = [];
    let judged = 0;
    for (const top of tops) {
      for await (const head of tables.within(this.manifest, top.path, "", { throttle })) {
        await this.judge(head);
        judged += 1;
      }
      done.push(...dueTrees.filter(({ path }) => isWithin(path, top.path)));
      // Let several small trees share one commit. Each commit advances the manifest's generation, which forces other
      // replicas to write their uncommitted packs again.
      if (judged < JUDGED_MIN && top !== tops.at(-1)) continue;
      const isLeft = (each: typeof top): boolean => !done.some((one) => isDeepStrictEqual(one, each));
      await this.swap((now) => ({ ...now, dueTrees: now.dueTrees?.filter(isLeft) }));
      // Clear `done`. If a tree becomes due again, its new entry may equal the old one, and must not be taken as done.
      [done, judged] = [[], 0];
    }
    const { manifest } = this;
    const visited = (manifest.heads ?? []).filter(({ dueMs }) => dueMs <= nowMs);
    if (visited.length === 0) return;
    const after = new Map<string, ListedTable>();
    for await (const rows of mergeSorted(visited.map((table) => this.dueIn(table, after))))
      for (const row of rows) {
        const head = await tables.find(manifest, fromRow(row).path);
        if (head && head.dueMs <= nowMs) await this.judge(head);
      }
    await this.swap((now) => ({ ...now, heads: now.heads?.map((table) => after.get(table.name) ?? table) }));
  }

  /** Yields the rows that became due since the table's last scan, then stores its updated metadata in `after`. */
  private async *dueIn(table: ListedTable, after: Map<string, ListedTable>): AsyncGenerator<HeadRow[]> {
    const { nowMs, throttle } = this.plan;
    let nextMs = NEVER_MS;
    let rereads = table.rereads ?? 0;
    const isDue = (dueMs: number): boolean => {
      if (dueMs > nowMs) nextMs = Math.min(nextMs, dueMs);
      return dueMs <= nowMs;
    };
    const wants = ({ dueMs }: Block): boolean => isDue(dueMs);
    for await (const rows of this.dependencies.archive.tables.reader.scan(table, { wants, throttle })) {
      const due = rows.filter((row) => isDue(dueMsOf(row)));
      const fresh = due.filter((row) => dueMsOf(row) >= table.dueMs);
      if (fresh.length < due.length) rereads += rows.length;
      yield fresh;
    }
    after.set(table.name, { ...table, dueMs: nextMs, rereads });
  }

  private async judge(head: HeadEntry): Promise<void> {
    const { expired, dueMs } = await this.plan.schedule(head);
    for (const change of expired) addTo(this.tallies, change, this.plan.nowMs);
    if (dueMs !== head.dueMs) this.entries.push({ ...head, dueMs });
    if (this.entries.length >= ENTRIES_MAX) await this.swap((same) => same);
  }

  private async swap(change: (manifest: Manifest) => Manifest): Promise<void> {
    const { dependencies, entries, tallies } = this;
    const { generation } = this.manifest;
    const added =
      entries.length > 0 ? [await newTable(dependencies, generation, rowsOf(entries), this.plan.throttle)] : [];
    await commitPacks(dependencies, added, (now) => {
      const next = change(successorOf(now, generation));
      const packs = next.packs.map((pack) => ({ ...pack, expired: sumOf([pack.expired, tallies.get(pack.name)]) }));
      return { ...next, packs, heads: [...(next.heads ?? []), ...added] };
    });
    this.manifest = dependencies.archive.manifests.known.manifest;
    if (this.manifest.generation !== generation + 1) throw new OvertakenError();
    this.entries = [];
    tallies.clear();
  }
}
