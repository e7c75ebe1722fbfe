import { Emitter } from "../../model/async/emitter.js";
import { Serial } from "../../model/async/serial.js";
import type { OperationId } from "../../model/operation.js";
import { waitForReplica } from "../../scheduler/waits.js";
import { removeTree } from "../../storage/protocol/names.js";
import { renameOnce } from "../../volume/network/repeats.js";
import { readWhole } from "../../volume/network/stale-names.js";
import { orFromReserve, unlessFull } from "../../volume/reserve/reserve-use.js";
import { inHistory } from "../../volume/store/history-root.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import { SnapshotCatalog } from "../catalog/catalog.js";
import { CATALOG_SIZES, flushed } from "../catalog/flush.js";
import type { CatalogState, CatalogTable } from "../catalog/state.js";
import { TableFiles } from "../catalog/table-files.js";
import { treesFreed, withDue } from "./due.js";
import { decodeManifest, EMPTY, encodeManifest, type Manifest, packsOf } from "./manifest.js";
import { invalidatesCut } from "./snapshot-retention.js";
import { ManifestLostError, Witness } from "./witness.js";

export const HISTORY = "history";
export const MANIFESTS = `${HISTORY}/manifests`;
export const BATON = "baton.";
/**
 * The content of the "baton", the pointer file whose name says which manifest is current. The text is never read. It
 * only keeps the file non-empty, since cleanup tools delete empty files.
 */
const BATON_TEXT = "The name of this file says which manifest counts.\n";
/**
 * How often loading the manifest is tried. A listing may miss the baton while it is being renamed, and a manifest may
 * be removed between the listing and the read.
 */
const READS_MAX = 20;
const ATTEMPTS_MAX = 100;
/**
 * How long an update waits for a snapshot in progress, if it would invalidate the snapshot's consistent cut. The wait
 * doubles each time that the snapshot has had to restart, so that snapshots do not starve.
 */
const CUT_WAIT_MS = 2_000;
const CUT_WAIT_MS_MAX = 32_000;

/**
 * A manifest and its name, `<epoch>.<operation>`. The epoch grows with each update. The name is "" on a volume that has
 * no manifest yet.
 */
export interface Current {
  readonly name: string;
  readonly manifest: Manifest;
}

type Change = (manifest: Manifest) => Promise<Manifest | undefined> | Manifest | undefined;

const cutWaitMsOf = ({ instant }: Manifest): number =>
  Math.min(CUT_WAIT_MS_MAX, CUT_WAIT_MS * 2 ** (instant?.spoiled ?? 0));

/** The number with which the name of a manifest or a pack begins. */
export const numberOf = (name: string): number => Number.parseInt(name, 10);

/**
 * A cheap test of whether the manifest of `generation` already included `operation`. A pack with the number N in its name
 * is first listed by manifest N + 1. False proves nothing, since the operation may have been merged into a newer pack.
 */
export function isPackedBy(manifest: Manifest, operation: OperationId, generation: number): boolean {
  const packs = packsOf(manifest, operation);
  return packs.length > 0 && packs.every(({ name }) => numberOf(name) < generation);
}

function replacedTables({ catalog: before }: Manifest, { catalog: after }: Manifest): CatalogTable[] {
  const listed = new Set(after.tables.map(({ name }) => name));
  return before.tables.filter(({ name }) => !listed.has(name));
}

/** The pointer file that exists while the manifest `name` is current. */
export const batonOfManifest = (name: string): string => `${HISTORY}/${BATON}${name}`;

const copiesOf = (name: string, directory = MANIFESTS): string[] => [
  `${directory}/${name}`,
  `${directory}/${name}.copy`,
];

/**
 * Reads the manifest, and replaces it by compare-and-swap (a "swap").
 *
 * Exactly one pointer file, `history/baton.<name>`, names the current manifest (H1). A writer makes a new manifest
 * durable, then renames the pointer from the name that it read. Names are never reused, so a stale writer's rename
 * fails, and it rereads and retries. No lease is involved, and no replica needs to know whether another is alive.
 */
export class Manifests {
  private seen: Current = { name: "", manifest: EMPTY };
  private readonly swaps = new Serial();
  /** The newest manifest that this replica has made durable. */
  private synced = "";
  /** Manifests up to this epoch are out of date. */
  private refused: { readonly epoch: number; readonly why: string } | undefined;
  /** Emitted when a new manifest shows that revisions were erased, before any caller receives that manifest. */
  readonly erased = new Emitter();
  /** Emitted when a new manifest marks a snapshot's consistent cut, before any caller receives that manifest. */
  readonly struck = new Emitter<[id: number]>();
  readonly tables: TableFiles;
  private readonly catalogs = new WeakMap<CatalogState, SnapshotCatalog>();

  constructor(
    private readonly volume: Volume,
    private readonly nextOperation: () => OperationId,
    /** Completes each manifest that `update` writes. */
    private readonly complete = async (manifest: Manifest): Promise<Manifest> => manifest,
    private readonly sizes = CATALOG_SIZES,
  ) {
    this.tables = new TableFiles(volume, nextOperation);
  }

  /** The snapshots and captured trees of `manifest`. */
  catalogOf({ catalog: state }: Pick<Manifest, "catalog">): SnapshotCatalog {
    const known = this.catalogs.get(state);
    if (known) return known;
    const current = async () => (await this.current()).manifest.catalog;
    const catalog = new SnapshotCatalog(state, { read: (table) => this.tables.read(table), current });
    this.catalogs.set(state, catalog);
    return catalog;
  }

  /** The snapshots and captured trees as they are now. */
  async catalog(): Promise<SnapshotCatalog> {
    return this.catalogOf((await this.current()).manifest);
  }

  /** The cached manifest, which may be stale. */
  get known(): Current {
    return this.seen;
  }

  /** The current manifest. While that stays the same, this costs one call to the volume. Throws ManifestLostError. */
  async current(): Promise<Current> {
    const current = await this.load();
    if (this.refused && numberOf(current.name) <= this.refused.epoch) throw new ManifestLostError(this.refused.why);
    return current;
  }

  /** Throws ManifestLostError, and so does `current` until there is a manifest after `epoch`. */
  refuse(epoch: number, why: string): never {
    this.refused = { epoch, why };
    throw new ManifestLostError(why);
  }

  private async load(): Promise<Current> {
    const { volume, seen } = this;
    const isSame = seen.name
      ? await volume.isThere(this.baton(seen.name))
      : !(await volume.isThere(volume.control(HISTORY)));
    if (isSame) return seen;
    let name: string | undefined;
    for (let attempt = 0; attempt < READS_MAX; attempt++) {
      [name] = ((await volume.list(volume.control(HISTORY))) ?? [])
        .flatMap((each) => (each.startsWith(BATON) ? each.slice(BATON.length) : []))
        .sort((left, right) => numberOf(right) - numberOf(left));
      if (name === undefined || numberOf(name) < numberOf(seen.name)) continue;
      const manifest = await this.readEither(name);
      if (manifest) return this.see({ name, manifest });
    }
    if (name && numberOf(name) < numberOf(seen.name))
      throw new ManifestLostError(`it is number ${numberOf(name)}, and number ${numberOf(seen.name)} has counted`);
    throw new ManifestLostError(
      name
        ? `${MANIFESTS}/${name} and its copy are damaged or missing`
        : `${HISTORY}/ has no pointer to its manifest (baton.*)`,
    );
  }

  /** As `current`, but also fsyncs the pointer, since another replica may not have synced its rename yet (H8). */
  async durable(): Promise<Current> {
    const current = await this.current();
    if (current.name) await this.sync(HISTORY, ".");
    this.synced = current.name;
    return current;
  }

  /** Makes the first manifest, unless there is one. The whole directory appears by one rename, which succeeds once. */
  async create(manifest: Manifest): Promise<void> {
    const { volume } = this;
    const operation = this.nextOperation();
    // Build the directory under `fenced/`. If this replica dies, recovery removes what it has left there.
    const draft = inHistory(volume, `fenced/${operation}.history`);
    const name = `1.${operation}`;
    try {
      for (const each of [draft, `${draft}/manifests`, `${draft}/packs`])
        await volume.makeDirectory(volume.control(each));
      await this.write(name, manifest, `${draft}/manifests`);
      await volume.createWith(volume.control(`${draft}/${BATON}${name}`), BATON_TEXT, true);
      await this.sync(draft);
      await succeeded(renameOnce(volume, volume.control(draft), volume.control(HISTORY)), ["ENOTEMPTY", "EEXIST"]);
      await this.sync(".", inHistory(volume, "fenced"));
      await new Witness(volume).note(1);
    } finally {
      await removeTree(volume, draft);
    }
  }

  /** For a repair, while no replica runs: makes `manifest` current, with an epoch after `epoch`. Older batons stay. */
  async install(epoch: number, manifest: Manifest): Promise<void> {
    const name = `${epoch + 1}.${this.nextOperation()}`;
    await this.write(name, await this.withTables(manifest, epoch + 1), MANIFESTS);
    await this.giveBaton(name);
  }

  /** For a repair, while no replica runs: makes a baton for the manifest `name`. */
  async giveBaton(name: string): Promise<void> {
    await this.volume.createWith(this.baton(name), BATON_TEXT, true);
    await this.sync(HISTORY, ".");
    await new Witness(this.volume).note(numberOf(name));
  }

  /**
   * Replaces the manifest by what `change` makes of it, durably; false if that returns undefined. `change` is called
   * again when another writer was first, or when the reply to the rename was lost. A change that would invalidate a
   * snapshot's consistent cut first waits a limited time for the snapshot.
   */
  async update(change: Change): Promise<boolean> {
    for (const beganMs = performance.now(); ; ) {
      const leftMs = (): number => beganMs + cutWaitMsOf(this.known.manifest) - performance.now();
      const updated = await this.swap(change, leftMs() > 0);
      if (updated !== "waits") return updated;
      // Wait outside `swaps`, since the snapshot's own updates may need that queue.
      const makerIn = ({ manifest: { instant } }: Current) => (instant?.struck ? instant.incarnation : undefined);
      await waitForReplica("instant", { msMax: leftMs() }, () => this.current(), makerIn);
    }
  }

  private swap(change: Change, mayWait: boolean): Promise<boolean | "waits"> {
    return this.swaps.run(async () => {
      for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        const seen = await this.current();
        const changed = await change(seen.manifest);
        const invalidates = changed && invalidatesCut(seen.manifest, changed);
        if (invalidates && mayWait) return "waits";
        const next =
          changed &&
          withDue(invalidates ? { ...changed, instant: undefined } : changed, treesFreed(seen.manifest, changed));
        if (next && this.volume.roots) await new Witness(this.volume).assertTreeIsCurrent();
        // Make the current pointer durable before writing the next manifest. Otherwise a power cut could leave a
        // manifest file two epochs ahead of the pointer, which would be taken as evidence of a rollback.
        if (next && seen.name !== this.synced) await this.sync(HISTORY, ".");
        const stored = next && (await this.withTables(next, numberOf(seen.name) + 1));
        const replace = async (whole: Manifest) => await this.replace(seen.name, await this.complete(whole));
        if (stored && !(await orFromReserve(() => replace(stored)))) continue;
        const { name } = this.seen;
        await this.sync(HISTORY, ".");
        this.synced = name;
        if (name) await new Witness(this.volume).note(numberOf(name));
        if (next) await this.remove(seen.name);
        if (stored) await this.tables.remove(replacedTables(seen.manifest, stored));
        return next !== undefined;
      }
      throw new Error(`the pointer to the manifest moved away ${ATTEMPTS_MAX} times`);
    });
  }

  /**
   * Returns the names of the manifest's copies that are damaged or missing. With `renews`, it repairs them by writing
   * the manifest again.
   */
  async check(renews = true): Promise<string[]> {
    const { name } = await this.current();
    const bad: string[] = [];
    for (const copy of name ? copiesOf(name) : []) if (!(await this.read(name, copy))) bad.push(copy);
    if (bad.length === 0 || (await this.current()).name !== name) return [];
    if (renews) await this.update((same) => same);
    return bad;
  }

  /**
   * Moves the catalog's newest entries into tables, if they have outgrown the manifest of that epoch. On a full volume
   * they stay, so that a snapshot can still be deleted.
   */
  private async withTables(manifest: Manifest, epoch: number): Promise<Manifest> {
    const { catalog: before, generation } = manifest;
    const catalog = (await flushed(before, this.tables, { generation, epoch }, this.sizes).catch(unlessFull)) ?? before;
    // The directory of the tables may be new.
    if (before.tables.length === 0 && catalog.tables.length > 0) await this.sync(HISTORY);
    return { ...manifest, catalog };
  }

  private async replace(seen: string, manifest: Manifest): Promise<boolean> {
    const name = `${numberOf(seen) + 1}.${this.nextOperation()}`;
    try {
      await this.write(name, manifest, MANIFESTS);
    } catch (error) {
      await this.remove(name);
      throw error;
    }
    // After ENOENT, do not delete the new manifest's files. On a network volume the rename may have succeeded, with
    // only its reply lost, and the new manifest is then current.
    if (!(await succeeded(this.volume.rename(this.baton(seen), this.baton(name)), ["ENOENT"]))) return false;
    this.see({ name, manifest });
    return true;
  }

  private see(current: Current): Current {
    const before = this.seen;
    if (!before.name || numberOf(current.name) > numberOf(before.name)) this.seen = current;
    if (this.seen.manifest.erasures !== before.manifest.erasures) this.erased.emit();
    const { instant } = this.seen.manifest;
    if (instant?.struck) this.struck.emit(instant.id);
    return this.seen;
  }

  private baton(name: string) {
    return this.volume.control(batonOfManifest(name));
  }

  /** One unreadable copy costs nothing. But it does not prove a loss, so its error is thrown if no copy is sound. */
  private async readEither(name: string): Promise<Manifest | undefined> {
    let failure: unknown;
    for (const copy of copiesOf(name))
      try {
        const manifest = await this.read(name, copy);
        if (manifest) return manifest;
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        failure = error;
      }
    if (failure) throw failure;
    return undefined;
  }

  private async read(name: string, copy: string): Promise<Manifest | undefined> {
    const bytes = await readWhole(this.volume, this.volume.control(copy));
    return bytes && decodeManifest(name, bytes);
  }

  private async write(name: string, manifest: Manifest, directory: string): Promise<void> {
    const bytes = encodeManifest(name, manifest);
    for (const copy of copiesOf(name, directory)) {
      await using handle = await this.volume.create(this.volume.control(copy));
      await handle.write(bytes, 0);
      await handle.sync();
    }
    await this.sync(directory);
  }

  /** Deletes both copies of a manifest. Failures are ignored, since the next garbage collection removes leftovers. */
  private async remove(name: string): Promise<void> {
    for (const copy of copiesOf(name)) await this.volume.unlink(this.volume.control(copy)).catch(() => undefined);
  }

  private async sync(...directories: string[]): Promise<void> {
    const { volume } = this;
    for (const each of directories)
      await volume.syncDirectory(volume.control(each === "." ? inHistory(volume, ".") : each));
  }
}
