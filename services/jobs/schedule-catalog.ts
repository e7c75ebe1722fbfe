import { hash } from "node:crypto";
import { ulid } from "ulid";
import { eachOf } from "../model/async/each.js";
import { Emitter } from "../model/async/emitter.js";
import { forEachInSlices } from "../model/async/event-loop.js";
import { asHint } from "../model/async/hint.js";
import { Serial } from "../model/async/serial.js";
import { checkedText, withChecksum } from "../model/checksummed.js";
import { byBytes, isBelow, treesAbove } from "../model/paths/path.js";
import { ExpendableFiles } from "../volume/expendable.js";
import { readWhole } from "../volume/network/stale-names.js";
import type { Volume } from "../volume/volume.js";
import { isScheduleName, ScheduleChanges } from "./schedule-changes.js";
import { SCHEDULES } from "./schedule-files.js";
import { type OutlinedSchedule, outlineOf, type ScheduleOutline, shortDigestOf } from "./schedule-outline.js";

/** How many schedules one step of background work reads. Up to this many, the catalog is not saved either. */
export const STEP_SCHEDULES = 100;
export const READS_PARALLEL = 8;
/** The file that holds the saved catalog, beside the schedules, and the least time between two saves. */
const SAVED = "catalog";
const SAVE_MS = 60_000;
const OLD_RUN = /^([0-9a-f]{64})\.([1-9]\d*)$/;

/** The name of a schedule's file. So a path has at most one schedule. */
export const nameOf = (path: string): string => hash("sha256", path);

export interface CatalogEntry {
  /** Of the file's bytes. */
  readonly digest: string;
  /** Undefined when the file is damaged. */
  readonly outline: ScheduleOutline | undefined;
}

interface Saved {
  readonly position: number;
  readonly entries: readonly (readonly [name: string, entry: CatalogEntry])[];
}

/**
 * The outlines of all capture schedules, so that no call and no periodic task has to read all their files. The files
 * stay the truth: the catalog says which to read, and each read updates it. It learns of changes in three ways:
 *
 *     refresh   follows the change log. Afterwards the catalog has all changes that any replica has acknowledged
 *     sweep     reads the next files in turn, and lists the directory once in each cycle. That finds what other
 *               programs have done, and changes whose replica has died before it logged them
 *     save      writes the catalog to the volume with its position in the log, so that a start reads one file
 */
export class ScheduleCatalog {
  private readonly known = new Map<string, CatalogEntry>();
  /** Grows with each change of `entries`. */
  version = 0;
  /** Emitted when the file of a known schedule is gone. */
  readonly vanished = new Emitter<[name: string, outline: ScheduleOutline | undefined]>();
  /** As of the last listing: the numbers of the runs that releases up to 0.8.0 have linked beside each schedule. */
  oldRuns: ReadonlyMap<string, readonly number[]> = new Map();
  /** As of the last listing: all other names, such as tombstones and drafts. */
  otherNames: readonly string[] = [];
  private readonly changes: ScheduleChanges;
  /** The last entry of the change log that is applied. Undefined before the first refresh. */
  private position: number | undefined;
  private readonly updates = new Serial();
  /** The last read of each file that is being read. Reads of a file take turns, so that the newest one counts. */
  private readonly reads = new Map<string, Promise<unknown>>();
  /** Sorted by path if `orderedVersion` is current. Otherwise it also has outlines that were replaced or removed. */
  private order: ScheduleOutline[] = [];
  private orderedVersion = 0;
  private unswept: string[] = [];
  /** The next sweep reads these again, because GlusterFS may show the old file for a second after a change. */
  private readonly justChanged = new Set<string>();
  private saved = { version: -1, timeMs: Number.NEGATIVE_INFINITY };

  constructor(private readonly volume: Volume) {
    this.changes = new ScheduleChanges(volume);
  }

  /** By the names of the files. */
  get entries(): ReadonlyMap<string, CatalogEntry> {
    return this.known;
  }

  /** The intact schedules, sorted by path. */
  get outlines(): readonly ScheduleOutline[] {
    if (this.orderedVersion !== this.version)
      this.order = this.order
        .filter((each) => this.known.get(each.name)?.outline === each)
        .sort((left, right) => byBytes(left.path, right.path));
    this.orderedVersion = this.version;
    return this.order;
  }

  /** The intact schedules at, above and below `tree`, sorted by path. */
  overlapping(tree: string): ScheduleOutline[] {
    const { outlines } = this;
    if (tree === "") return [...outlines];
    const found = [tree, ...treesAbove(tree)].reverse().flatMap((path) => this.known.get(nameOf(path))?.outline ?? []);
    let from = 0;
    for (let to = outlines.length; from < to; ) {
      const middle = (from + to) >> 1;
      if (byBytes(outlines[middle]!.path, `${tree}/`) < 0) from = middle + 1;
      else to = middle;
    }
    for (; from < outlines.length && isBelow(outlines[from]!.path, tree); from++) found.push(outlines[from]!);
    return found;
  }

  /** Costs one short listing if nothing has changed. */
  async refresh(): Promise<this> {
    if ((await this.changes.newest()) !== this.position) await this.updates.run(() => this.update());
    return this;
  }

  /** Reads the file of a schedule; undefined if there is none. `schedule` is undefined if the file is damaged. */
  read<Schedule extends OutlinedSchedule>(name: string) {
    const reading = Promise.allSettled([this.reads.get(name)]).then(() => this.readNow<Schedule>(name));
    this.reads.set(name, reading);
    return reading.finally(() => this.reads.get(name) === reading && this.reads.delete(name));
  }

  async sweep(): Promise<void> {
    await this.refresh();
    if (this.unswept.length === 0) await this.list();
    const names = new Set([...this.justChanged, ...this.unswept.splice(0, STEP_SCHEDULES)]);
    this.justChanged.clear();
    await this.readAll(names);
  }

  /** Saves the catalog if that is due. A failure only makes the next start slower. */
  async save(): Promise<void> {
    const { position, version, known } = this;
    const files = new ExpendableFiles(this.volume, SCHEDULES);
    if (position === undefined || version === this.saved.version) return;
    if (known.size <= STEP_SCHEDULES) {
      if (this.otherNames.includes(SAVED)) await files.remove(SAVED).catch(() => undefined);
      return;
    }
    if (performance.now() < this.saved.timeMs + SAVE_MS) return;
    this.saved = { version, timeMs: performance.now() };
    // In the order of the paths, which makes the first sort after a start cheap.
    const intact = this.outlines.map(({ name }) => [name, known.get(name)!] as const);
    const entries: string[] = [];
    await forEachInSlices(intact, (entry) => entries.push(JSON.stringify(entry)));
    const draft = `draft.${ulid()}`;
    const text = withChecksum(`{"position":${position},"entries":[${entries.join()}]}`);
    if (await asHint(files.replace(SAVED, text, draft).then(() => true))) return;
    this.saved.version = -1;
    await files.remove(draft).catch(() => undefined);
  }

  private async update(): Promise<void> {
    const saved = this.position === undefined ? await asHint(this.readSaved()) : undefined;
    const newest = await this.changes.newest();
    const from = this.position ?? saved?.position;
    const changed = from === undefined ? undefined : await this.changes.between(from, newest);
    if (saved && changed) {
      await forEachInSlices(saved.entries, ([name, entry]) => this.known.has(name) || this.put(name, entry));
      this.saved.version = this.version;
    }
    await this.readAll(changed ?? this.known.keys());
    for (const name of changed ?? []) this.justChanged.add(name);
    if (!changed || saved) await this.list();
    this.position = newest;
  }

  private async readSaved(): Promise<Saved | undefined> {
    const bytes = await readWhole(this.volume, this.volume.control(`${SCHEDULES}/${SAVED}`));
    const saved: Partial<Saved> = JSON.parse((bytes && checkedText(bytes)) ?? "{}");
    return saved.entries && (saved as Saved);
  }

  /** Reads the files that have come or gone, and begins a cycle of the sweep. */
  private async list(): Promise<void> {
    const { volume, known } = this;
    const names = new Set<string>();
    const oldRuns = new Map<string, number[]>();
    const otherNames: string[] = [];
    await forEachInSlices((await volume.list(volume.control(SCHEDULES))) ?? [], (leaf) => {
      if (isScheduleName(leaf)) return names.add(leaf);
      const [, name, run] = OLD_RUN.exec(leaf) ?? [];
      return name ? oldRuns.set(name, [...(oldRuns.get(name) ?? []), Number(run)]) : otherNames.push(leaf);
    });
    Object.assign(this, { oldRuns, otherNames });
    const all = [...names];
    await this.readAll([...all, ...known.keys()].filter((name) => known.has(name) !== names.has(name)));
    // Begin anywhere, so that replicas which restart often still reach all files.
    const first = Date.now() % (all.length || 1);
    this.unswept = [...all.slice(first), ...all.slice(0, first)];
  }

  private readAll(names: Iterable<string>): Promise<void> {
    return eachOf(names, READS_PARALLEL, (name) => this.read(name));
  }

  private async readNow<Schedule extends OutlinedSchedule>(name: string) {
    const bytes = await readWhole(this.volume, this.volume.control(`${SCHEDULES}/${name}`));
    const before = this.known.get(name);
    if (!bytes) {
      if (!before) return undefined;
      this.known.delete(name);
      this.version += 1;
      this.vanished.emit(name, before.outline);
      return undefined;
    }
    const value = JSON.parse(checkedText(bytes) ?? "{}");
    // The checksum alone would accept an intact file of another kind that was copied over this one.
    const schedule = value.request?.exclude && "intervalMs" in value ? (value as Schedule) : undefined;
    const digest = shortDigestOf(bytes);
    if (digest !== before?.digest) this.put(name, { digest, outline: schedule && outlineOf(name, schedule) });
    return { bytes, digest, schedule };
  }

  private put(name: string, entry: CatalogEntry): void {
    this.known.set(name, entry);
    if (entry.outline) this.order.push(entry.outline);
    this.version += 1;
  }
}
