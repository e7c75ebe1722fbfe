import type { SnapshotCatalog } from "../../history/catalog/catalog.js";
import type { AlarmScope } from "../../model/alarm-scope.js";
import { allOf, batchesOf } from "../../model/async/each.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { asHint } from "../../model/async/hint.js";
import { Serial } from "../../model/async/serial.js";
import { waitFor } from "../../model/async/waiting.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import type { Incidents } from "../../monitoring/incidents/incidents.js";
import { decodeSuspects, encodeSuspects, type Suspects } from "../../monitoring/incidents/suspects.js";
import type { PastDependencies } from "../../past/dependencies.js";
import { ignoreUnknown } from "../../past/past-tree.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import { FileFate } from "../../restore/rescue/file-fate.js";
import { JUDGED_MAX } from "../../restore/rescue/survey.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";

/** A head that is this much older than a snapshot is in it, whatever the clocks of the hosts. Others are looked up. */
const MARGIN_MS = 10 * 60_000;
/** The most ruined paths of a `Baseline`. With more, the next pass soon meets one anyway. */
const RUINED_MAX = 100;
/** The most verdicts and baselines that are remembered for one alarm. Beyond that, judging starts over. */
const REMEMBERED_MAX = 100_000;

/** A judged snapshot with all that was ruined then. A later one can have ruin only there, and in what has changed. */
interface Baseline {
  readonly snapshot: Snapshot;
  readonly ruined: ReadonlySet<FilePath>;
}

/** What this replica has found out about the snapshots of one alarm. */
class Judged {
  readonly isSuspect = new Map<number, boolean>();
  /** By the path of their snapshots. */
  readonly baselines = new Map<string, Baseline>();
  readonly turns = new Serial();
}

/** Whether `snapshot` is late enough and in the right place to hold damage that has followed `good`. */
export const mayFollow = ({ id, path }: Snapshot, good: Snapshot): boolean =>
  id > good.id && (isWithin(path, good.path) || isWithin(good.path, path));

/**
 * Finds the *suspect* snapshots: those that hold a content which an alarm counts as ruined. A snapshot is judged when
 * somebody asks about it, by one pass over the heads of its own tree. Its mark is then stored, and outlasts the alarm.
 * That a snapshot is sound is only remembered.
 */
export class SuspectSnapshots {
  private readonly judged = new Map<string, Judged>();

  constructor(
    private readonly parts: PastDependencies,
    private readonly incidents: Pick<Incidents, "ledger" | "open" | "close">,
  ) {}

  /**
   * The suspects among `snapshots`, by the stored marks and by `alarms`. A snapshot that is not judged within
   * `waitMsMax`, or cannot be, counts as suspect for now.
   */
  async among(snapshots: readonly Snapshot[], alarms: readonly AlarmScope[], waitMsMax: number): Promise<Suspects[]> {
    const stored = [...(await this.stored(snapshots)).values()];
    const asked = alarms.map((alarm) => {
      const marked = new Set(stored.flatMap((each) => (each.incident === alarm.incident ? each.snapshots : [])));
      const open = snapshots.filter((each) => mayFollow(each, alarm.good) && !marked.has(each.id));
      const judged = this.judged.get(alarm.incident) ?? new Judged();
      this.judged.set(alarm.incident, judged);
      return { alarm, open, judged };
    });
    const judging = asked.map(({ alarm, open, judged }) =>
      open.every(({ id }) => judged.isSuspect.get(id) === false)
        ? undefined
        : judged.turns.run(() => this.mark(alarm, open, judged)).catch(ignoreUnknown),
    );
    await waitFor(allOf(judging), waitMsMax);
    const found = asked.map(({ alarm: { incident, good }, open, judged }) => {
      const ids = open.flatMap(({ id }) => (judged.isSuspect.get(id) === false ? [] : id));
      return { incident, tree: good.path, snapshots: ids };
    });
    return [...stored, ...found];
  }

  /** Forgets what it has judged for all alarms but these. */
  retain(incidents: ReadonlySet<string>): void {
    for (const incident of this.judged.keys()) if (!incidents.has(incident)) this.judged.delete(incident);
  }

  /** Removes the lists whose snapshots are all deleted. `catalogNow` is asked after the lists are read. */
  async prune(catalogNow: () => Promise<SnapshotCatalog>): Promise<void> {
    const { ledger } = this.incidents;
    const stored = await ledger.suspects();
    const catalog = await catalogNow();
    for (const [name, text] of stored) {
      const list = decodeSuspects(name, text, []);
      const all = list.isDamaged ? await Array.fromAsync(catalog.snapshotsAfter(0), ({ id }) => ({ id })) : [];
      const left = list.isDamaged ? decodeSuspects(name, text, all).snapshots : await catalog.withIds(list.snapshots);
      if (left.length === 0) await ledger.removeSuspects(name);
    }
  }

  /** The stored lists, by the names of their files. */
  private async stored(snapshots: readonly Snapshot[]): Promise<Map<string, Suspects>> {
    const { incidents } = this;
    const lists = new Map<string, Suspects>();
    for (const [name, text] of await incidents.ledger.suspects())
      lists.set(name, decodeSuspects(name, text, snapshots));
    const damaged = [...lists.values()].filter(({ isDamaged }) => isDamaged);
    const { incident } = damaged.find((each) => each.snapshots.length > 0) ?? {};
    if (damaged.length === 0) incidents.close("suspects");
    if (incident) {
      const message =
        `The file .safefile/incidents/suspects.${incident}.* is damaged, so all snapshots from the time of ` +
        "that alarm count as suspect. Delete those that hold its damage, then remove the file.";
      incidents.open("suspects", { kind: "CORRUPTION", message });
    }
    return lists;
  }

  private async mark(alarm: AlarmScope, snapshots: readonly Snapshot[], judged: Judged): Promise<void> {
    if (judged.isSuspect.size > REMEMBERED_MAX) for (const each of [judged.isSuspect, judged.baselines]) each.clear();
    const pending = snapshots.filter(({ id }) => !judged.isSuspect.has(id)).sort((left, right) => left.id - right.id);
    for (const same of Map.groupBy(pending, ({ path }) => path).values()) await this.judge(alarm, same, judged);
    const ids = snapshots.flatMap(({ id }) => (judged.isSuspect.get(id) ? id : []));
    // The next call tries again. Until then, any replica comes to the same verdict.
    if (ids.length > 0) await asHint(orFromReserve(() => this.store(alarm, ids)));
  }

  /** Replaces the alarm's lists with a longer one. It removes only those that it has read, so a rival loses nothing. */
  private async store({ incident, good }: AlarmScope, ids: readonly number[]): Promise<void> {
    const { ledger } = this.incidents;
    const own = [...(await this.stored([]))].filter(([, each]) => each.incident === incident && !each.isDamaged);
    const snapshots = [...new Set([...own.flatMap(([, each]) => each.snapshots), ...ids])];
    const suspects = { incident, tree: good.path, snapshots };
    await ledger.addSuspects(suspects);
    for (const [name] of own) if (name !== encodeSuspects(suspects).name) await ledger.removeSuspects(name);
  }

  /** Judges snapshots of one path, which come oldest first. */
  private async judge(alarm: AlarmScope, snapshots: readonly Snapshot[], judged: Judged): Promise<void> {
    const { revisions } = this.parts;
    const newest = snapshots.at(-1)!;
    const last = judged.baselines.get(newest.path);
    const baseline: Baseline =
      last && last.snapshot.id < snapshots[0]!.id ? last : { snapshot: alarm.good, ruined: new Set() };
    const sound = new Map(snapshots.map((each) => [each, globsOf(each)]));
    const ruined = new Set<FilePath>();
    const tree = isWithin(newest.path, alarm.good.path) ? newest.path : alarm.good.path;
    for await (const { path, ruined: ruins } of this.ruinedFiles(alarm, tree, baseline)) {
      const numberIn = async (each: Snapshot) => (await revisions.numberIn(each, path).catch(ignoreUnknown)) ?? 0;
      for (const [snapshot, globs] of sound) {
        const revision = await numberIn(snapshot);
        if (revision > Math.max(...ruins.keys())) break;
        if (ruins.has(revision) && (await globs.selects(path))) sound.delete(snapshot);
      }
      if (ruined.size <= RUINED_MAX && ruins.has(await numberIn(newest))) ruined.add(path);
      if (ruined.size > RUINED_MAX && sound.size === 0) break;
    }
    if (ruined.size <= RUINED_MAX && newest.id > (last?.snapshot.id ?? 0))
      judged.baselines.set(newest.path, { snapshot: newest, ruined });
    for (const each of snapshots) judged.isSuspect.set(each.id, !sound.has(each));
  }

  /** Yields the files of `tree` that have a ruined revision, and may have had it since `baseline`. */
  private async *ruinedFiles(alarm: AlarmScope, tree: string, { snapshot, ruined }: Baseline) {
    const { archive, revisions } = this.parts;
    const globs = globsOf(alarm.good);
    const fateOf = async ({ path, revision }: HeadEntry) =>
      (await globs.selects(path)) && (ruined.has(path) || revision > (await revisions.numberIn(snapshot, path)))
        ? await FileFate.of(this.parts, alarm, path)
        : undefined;
    // A snapshot packs all that it holds, so after this the head tables have each of its paths.
    await archive.refresh();
    async function* recent(): AsyncGenerator<HeadEntry> {
      for await (const head of archive.headsIn(tree)) {
        await yieldIfDue();
        if (ruined.has(head.path) || head.timeMs >= snapshot.timeMs - MARGIN_MS) yield head;
      }
    }
    for await (const heads of batchesOf(recent(), JUDGED_MAX))
      for (const fate of await allOf(heads.map((head) => fateOf(head).catch(ignoreUnknown))))
        if (fate && fate.ruined.size > 0) yield fate;
  }
}
