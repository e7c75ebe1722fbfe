/**
 * Rebuilds the head tables, the index that maps each path to its "head" (its newest packed change). This is an external
 * merge sort over all packs.
 */

import { OverloadedError } from "../../errors/index.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { linkOnce } from "../../volume/network/repeats.js";
import { type HeadRow, laterOf } from "../heads/entry.js";
import { headsOfPack, laterRow } from "../heads/from-packs.js";
import { mergeSorted } from "../heads/merged.js";
import type { Rows } from "../heads/table-writer.js";
import { withDue } from "../manifest/due.js";
import type { ListedPack, ListedTable, Manifest } from "../manifest/manifest.js";
import { fromPack, isPackDamage } from "../packs/failures.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";
import { Throttle } from "../packs/throttle.js";
import { OvertakenError, successorOf } from "./new-pack.js";
import { commitPacks, DRAFT, discard, newTable, rowsOf, type TableDependencies } from "./new-table.js";
import { tablesToMerge } from "./table-merges.js";

/** This many heads are sorted in memory at a time. */
const RUN_ENTRIES_MAX = 50_000;
/** How often the build tries to catch up and commit. Each round reads only the files added since the previous round. */
const ROUNDS_MAX = 100;

export interface BuildOptions {
  readonly throttle?: Throttle;
  /** Continue where both a table and a pack are unreadable. Affected paths then get an older head, or none. */
  readonly acceptsLoss?: boolean;
  /** Extra heads to include, whose packs are lost. They come from old tables that the manifest no longer lists. */
  readonly lost?: readonly HeadEntry[];
}

/**
 * Rebuilds the head tables from the packs and the readable parts of the old tables, so a head whose pack is lost
 * survives.
 *
 * A table can be committed only in the manifest generation that its name gives, and compaction keeps advancing the
 * generation meanwhile. So the build writes "drafts", whose names have no generation. It then catches up with the packs
 * and tables added since, hard-links the drafts under the current generation, and commits them.
 *
 * Throws HistoryDamagedError if a pack is damaged and the old tables are incomplete: a head could be lost silently.
 */
export async function buildHeads(dependencies: TableDependencies, options: BuildOptions = {}): Promise<void> {
  const throttle = options.throttle ?? new Throttle(dependencies.limits.compactBytesPerSecond);
  await using build = new Build(dependencies, throttle, options);
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const { manifest } = await dependencies.archive.manifests.current();
    try {
      await build.catchUp(manifest);
      return await build.swapIn(manifest);
    } catch (error) {
      // Retry if the generation has changed. Garbage collection may then have removed a file that this round was
      // reading, or a table that it was about to commit.
      const isPast = error instanceof OvertakenError || isPackDamage(error);
      if (!isPast || (await dependencies.archive.refresh()) === manifest.generation) throw fromPack(error);
    }
  }
  throw new OverloadedError({ what: "attempts to build the head tables beside other replicas", limit: ROUNDS_MAX });
}

/** Builds draft tables, which stay valid across generations. Only `swapIn` names them after a generation. */
class Build implements AsyncDisposable {
  /** The packs and tables that were read. */
  private readonly seen = new Set<string>();
  /** Finished tables, oldest first. */
  private readonly built: ListedTable[] = [];
  /**
   * Sorted temporary tables that are not merged into `built` yet. If several have the same path, the entries themselves
   * decide which is newer, not the order of this list.
   */
  private runs: ListedTable[] = [];
  private packDamage: Error | undefined;
  private areTablesWhole = true;
  private erasures: number | undefined;

  constructor(
    private readonly dependencies: TableDependencies,
    private readonly throttle: Throttle,
    private readonly options: BuildOptions,
  ) {}

  /** Adds the heads from those packs and tables of `manifest` that this build has not read yet. */
  async catchUp(manifest: Manifest): Promise<void> {
    const { tables } = this.dependencies.archive;
    // Start over if revisions or whole paths were erased meanwhile, since the drafts may still have an erased path.
    // Catching up is not enough: it learns of the erasure only from a tombstone in a newer table, and a merge of tables
    // may have dropped that tombstone already.
    if (manifest.erasures !== this.erasures) {
      await discard(this.dependencies, [...this.built.splice(0), ...this.runs.splice(0)]);
      this.seen.clear();
      this.erasures = manifest.erasures;
    }
    const { lost = [], acceptsLoss } = this.options;
    if (this.seen.size === 0 && lost.length > 0) await this.addRun(rowsOf(lost));
    const isNew = ({ name }: { name: string }): boolean => !this.seen.has(name);
    const old = manifest.heads?.filter(isNew) ?? [];
    // Add the old tables before the packs, since the first entry wins a tie. A table's entry is the better one: it has
    // the time of the next retention check (`dueMs`), and the file's stat data.
    if (old.length > 0) await this.addRun(tables.whatReads(manifest, old, { throttle: this.throttle }));
    this.areTablesWhole &&= manifest.heads !== undefined && tables.damageIn(manifest).length === 0;
    for (const { name } of old) this.seen.add(name);
    await this.addPacks(manifest.packs.filter(isNew));
    if (this.packDamage && !this.areTablesWhole && !acceptsLoss) throw fromPack(this.packDamage);
    if (this.runs.length === 0) return;
    const isDone = this.runs.length === 1 && this.built.length === 0;
    this.built.push(isDone ? this.runs[0]! : await this.write(this.onlyLater(this.mergedRuns(this.runs))));
    await discard(this.dependencies, this.runs.splice(0).slice(isDone ? 1 : 0));
  }

  async swapIn({ generation }: Manifest): Promise<void> {
    const { volume, incarnation } = this.dependencies;
    const locationOf = (name: string) => volume.control(`${PACKS_DIRECTORY}/${name}`);
    const heads: ListedTable[] = [];
    for (const draft of this.built) {
      const name = `${generation}.${incarnation.nextOperation()}.heads`;
      await linkOnce(volume, locationOf(draft.name), locationOf(name));
      heads.push({ ...draft, name });
    }
    await volume.syncDirectory(volume.control(PACKS_DIRECTORY));
    // Mark the whole volume as due for retention, since the entries may predate a policy change.
    await commitPacks(this.dependencies, heads, (now) => withDue({ ...successorOf(now, generation), heads }, [""]));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // An error from this cleanup would mask the one that ended the build.
    await discard(this.dependencies, [...this.built, ...this.runs]).catch(() => undefined);
  }

  private async addPacks(packs: readonly ListedPack[]): Promise<void> {
    const { archive } = this.dependencies;
    const entries = new Map<string, HeadEntry>();
    const read: string[] = [];
    const endRun = async (): Promise<void> => {
      if (entries.size > 0) await this.addRun(rowsOf(entries.values()));
      entries.clear();
      for (const name of read.splice(0)) this.seen.add(name);
    };
    const onDamage = (error: Error): void => {
      this.packDamage ??= error;
    };
    for (const pack of packs) {
      try {
        for await (const entry of headsOfPack(archive.packs, pack, { throttle: this.throttle, onDamage })) {
          entries.set(entry.path, laterOf(entries.get(entry.path), entry));
          if (entries.size >= RUN_ENTRIES_MAX) await endRun();
        }
      } catch (error) {
        if (!isPackDamage(error)) throw error;
        // Report damage only if the manifest still lists the pack. If the pack was replaced, the generation has
        // changed, so this round's commit will fail, and the next round reads the replacement.
        if ((await archive.manifests.current()).manifest.packs.some(({ name }) => name === pack.name)) onDamage(error);
      }
      read.push(pack.name);
    }
    await endRun();
  }

  private async addRun(rows: Rows): Promise<void> {
    this.runs.push(await this.write(rows));
    const sources = tablesToMerge(this.runs);
    if (sources.length === 0) return;
    this.runs = [...this.runs.slice(0, -sources.length), await this.write(this.mergedRuns(sources))];
    await discard(this.dependencies, sources);
  }

  private mergedRuns(runs: readonly ListedTable[]): AsyncGenerator<HeadRow[]> {
    const { reader } = this.dependencies.archive.tables;
    return mergeSorted(
      runs.map((run) => reader.scan(run, { throttle: this.throttle })),
      laterRow,
    );
  }

  /** Yields only the rows that are newer than the row for the same path in `built`. */
  private async *onlyLater(rows: AsyncIterable<readonly HeadRow[]>): AsyncGenerator<HeadRow[]> {
    const { reader } = this.dependencies.archive.tables;
    for await (const some of rows) {
      const later: HeadRow[] = [];
      for (const row of some) {
        let kept: HeadRow | undefined;
        for (const table of this.built.toReversed()) kept ??= await reader.find(table, row.key);
        if (!kept || laterRow(kept, row) === row) later.push(row);
      }
      yield later;
    }
  }

  private write(rows: Rows): Promise<ListedTable> {
    return newTable(this.dependencies, DRAFT, rows, this.throttle);
  }
}
