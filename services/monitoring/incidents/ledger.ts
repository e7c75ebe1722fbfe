import { ulid } from "ulid";
import { SingleFlight } from "../../model/async/serial.js";
import { linkOnce } from "../../volume/network/repeats.js";
import { readWhole } from "../../volume/network/stale-names.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import { Incident } from "./incident.js";
import { encodeSuspects, SUSPECTS_NAME, type Suspects } from "./suspects.js";

/** An incident with the timestamps of its files. The file system sets those, so they are comparable across replicas. */
export interface LedgerEntry {
  readonly incident: Incident;
  readonly recordedMs: number;
  /**
   * When the incident was marked as resolved. Undefined if it is still open, or was already over when it was recorded.
   */
  readonly resolvedMs: number | undefined;
}

const DIRECTORY = "incidents";
const ID = /^[0-9A-HJKMNP-TV-Z]{26}$/;
const RESOLVED = ".resolved";
const DRAFT = "draft.";
/** A temporary file older than this was left behind by a crashed replica. */
const DRAFT_MS_MAX = 3_600_000;
/** The fraction of `incidentsMax` that pruning keeps. The headroom avoids pruning again for each new incident. */
export const KEPT_PART = 0.9;

interface Leaf {
  readonly text: string;
  readonly changedMs: number;
}

/**
 * Keeps the incidents of all replicas on the volume, each in a file below `.safefile/incidents/`. A file is complete
 * before it gets its name and never changes. A second file, `.resolved`, says that the incident is over.
 */
export class Ledger {
  /** A cache of the files' contents, by name. The files never change, so each is read once. */
  private readonly read = new Map<string, Leaf | undefined>();
  private readonly reading = new SingleFlight<readonly LedgerEntry[]>();
  private made = false;

  constructor(
    private readonly volume: Volume,
    readonly incidentsMax: number,
  ) {}

  /** Records an incident durably. Returns false when one with this id exists. */
  async add(incident: Incident): Promise<boolean> {
    return await this.create(incident.id, JSON.stringify(incident));
  }

  /** Records that an incident is over. Returns false when that was recorded before. */
  async resolve(id: string, resolveTimeMs: number, acceptedAtKept?: number): Promise<boolean> {
    return await this.create(`${id}${RESOLVED}`, JSON.stringify({ resolveTimeMs, acceptedAtKept }));
  }

  async remove(id: string): Promise<void> {
    // Remove the incident first. Without its second file, it would count as open again.
    await succeeded(this.volume.unlink(this.name(id)), ["ENOENT"]);
    await succeeded(this.volume.unlink(this.name(`${id}${RESOLVED}`)), ["ENOENT"]);
  }

  /** All incidents, newest first. */
  all(): Promise<readonly LedgerEntry[]> {
    return this.reading.run(() => this.readAll());
  }

  /**
   * Durably stores the *suspects* of an alarm about mass deletion or damage: the snapshots that may contain the damage.
   */
  async addSuspects(suspects: Suspects): Promise<void> {
    const { name, text } = encodeSuspects(suspects);
    await this.create(name, text);
  }

  /** The contents of all files that `addSuspects` wrote, by name. Pruning an incident does not remove them. */
  async suspects(): Promise<Map<string, string>> {
    const found = new Map<string, string>();
    for (const name of (await this.volume.list(this.volume.control(DIRECTORY))) ?? []) {
      const bytes = SUSPECTS_NAME.test(name) && (await readWhole(this.volume, this.name(name)));
      if (bytes) found.set(name, bytes.toString());
    }
    return found;
  }

  async removeSuspects(name: string): Promise<void> {
    await succeeded(this.volume.unlink(this.name(name)), ["ENOENT"]);
  }

  private name(leaf: string) {
    return this.volume.control(`${DIRECTORY}/${leaf}`);
  }

  private async create(leaf: string, text: string): Promise<boolean> {
    // Check for the directory even if it was created before, because another program may have removed it.
    if (!this.made || !(await this.volume.stat(this.volume.control(DIRECTORY)))) {
      await succeeded(this.volume.makeDirectory(this.volume.control(DIRECTORY)), ["EEXIST"]);
      await this.volume.syncDirectory(this.volume.control("."));
      this.made = true;
    }
    const draft = this.name(`${DRAFT}${ulid()}`);
    try {
      await this.volume.createWith(draft, text, true);
      if (!(await succeeded(linkOnce(this.volume, draft, this.name(leaf)), ["EEXIST"]))) return false;
    } finally {
      await succeeded(this.volume.unlink(draft), ["ENOENT"]);
    }
    await this.volume.syncDirectory(this.volume.control(DIRECTORY));
    await this.prune();
    return true;
  }

  private async readAll(): Promise<readonly LedgerEntry[]> {
    const names = new Set(await this.volume.list(this.volume.control(DIRECTORY)));
    for (const known of this.read.keys()) if (!names.has(known)) this.read.delete(known);
    const entries: LedgerEntry[] = [];
    for (const name of names) {
      if (!ID.test(name)) continue;
      const entry = await this.entryOf(name, names.has(`${name}${RESOLVED}`));
      if (entry) entries.push(entry);
    }
    return entries.sort((left, right) => order(right).localeCompare(order(left)));
  }

  /**
   * Reads one incident. Returns undefined if its file is gone or damaged, so that one bad file does not fail a listing.
   */
  private async entryOf(id: string, isResolved: boolean): Promise<LedgerEntry | undefined> {
    const leaf = await this.leaf(id);
    const resolved = isResolved ? await this.leaf(`${id}${RESOLVED}`) : undefined;
    if (!leaf) return undefined;
    try {
      const incident = Incident.parse(JSON.parse(leaf.text));
      if (incident.id !== id) return undefined;
      const recordedMs = leaf.changedMs;
      if (!resolved) return { incident, recordedMs, resolvedMs: undefined };
      const end = JSON.parse(resolved.text) as Pick<Incident, "resolveTimeMs" | "acceptedAtKept">;
      return { incident: { ...incident, ...end }, recordedMs, resolvedMs: resolved.changedMs };
    } catch {
      return undefined;
    }
  }

  private async leaf(name: string): Promise<Leaf | undefined> {
    if (this.read.has(name)) return this.read.get(name);
    const text = await this.volume.readSmall(this.name(name));
    const stats = await this.volume.stat(this.name(name));
    const leaf = text === undefined || !stats ? undefined : { text, changedMs: Number(stats.ctimeNs / 1_000_000n) };
    this.read.set(name, leaf);
    return leaf;
  }

  /**
   * Removes stale temporary files, and the oldest incidents if there are too many. Open alarms stay, and so does damage
   * that is open or accepted.
   */
  private async prune(): Promise<void> {
    const names = (await this.volume.list(this.volume.control(DIRECTORY))) ?? [];
    for (const name of names) {
      if (!name.startsWith(DRAFT)) continue;
      const stats = await this.volume.stat(this.name(name));
      if (stats && Date.now() - Number(stats.ctimeNs / 1_000_000n) > DRAFT_MS_MAX)
        await succeeded(this.volume.unlink(this.name(name)), ["ENOENT"]);
    }
    if (names.filter((name) => ID.test(name)).length <= this.incidentsMax) return;
    const entries = lastWrittenFirst(await this.readAll());
    for (const { incident } of entries.slice(Math.floor(this.incidentsMax * KEPT_PART))) {
      if ((incident.alarm || incident.damage !== undefined) && incident.resolveTimeMs === undefined) continue;
      if (incident.acceptedAtKept === undefined) await this.remove(incident.id);
    }
  }
}

export const writtenMsOf = ({ recordedMs, resolvedMs }: LedgerEntry): number => resolvedMs ?? recordedMs;

/**
 * The order of pruning, from its end. A watch goes by the files' timestamps, so pruning must, too. Otherwise an old
 * incident that was recorded or resolved just now would be removed unseen, and without a gap.
 */
export const lastWrittenFirst = (entries: readonly LedgerEntry[]): LedgerEntry[] =>
  entries.toSorted((left, right) => writtenMsOf(right) - writtenMsOf(left));

/** A sort key: time, then id. The time is padded, so that keys compare as text. */
export const order = ({ incident }: Pick<LedgerEntry, "incident">): string =>
  `${String(Math.max(0, incident.createTimeMs)).padStart(16, "0")}.${incident.id}`;
