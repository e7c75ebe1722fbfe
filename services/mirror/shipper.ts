import type { ListedPack, Manifest } from "../history/manifest/manifest.js";
import { numberOf } from "../history/manifest/manifests.js";
import { isPackDamage } from "../history/packs/failures.js";
import { PackDamagedError } from "../history/packs/pack.js";
import { eachOf } from "../model/async/each.js";
import { andMore } from "../monitoring/incidents/incident.js";
import { tracedStage } from "../monitoring/telemetry/stage-span.js";
import { FORMAT_VERSION, openFormat } from "../storage/protocol/format.js";
import { AuditShipper } from "./audit-shipper.js";
import { ContentLists, encodeList, listKeyOf, withContents } from "./content-lists.js";
import { type MirrorDependencies, TRANSFERS_PARALLEL } from "./dependencies.js";
import { isBroken, looseObjectsOf, readOwn } from "./files.js";
import { InventoryCache } from "./inventory-cache.js";
import { MirrorLineage, type NewestState } from "./lineage.js";
import { isPartKey } from "./schedule-parts.js";
import { hasSchedulesOf, ScheduleShipper } from "./schedule-shipper.js";
import { sealed } from "./sealed.js";
import { type Shipment, Shipments } from "./shipments.js";
import {
  encodeState,
  fileOfPack,
  fileOfTable,
  filesOf,
  type LooseObject,
  type MirrorFile,
  type MirrorState,
  nameState,
  namesListedIn,
  ownerOfKey,
  stateDigestOf,
} from "./state.js";

/**
 * The maximum number of attempts to upload a state (a manifest and its files). An attempt fails if compaction replaces
 * a file before it is sent. The next attempt reuses the files already uploaded.
 */
const ATTEMPTS_MAX = 10;
/**
 * The bounds of the free space that `keepSpare` reserves in the mirror. The minimum is enough for a manifest, its head
 * tables and new audit entries.
 */
const SPARE_BYTES_MIN = 1024 * 1024;
const SPARE_BYTES_MAX = 64 * SPARE_BYTES_MIN;

/** The newest state was uploaded, but some of its files are missing or archived, so a rebuild could not read them. */
export class MirrorIncompleteError extends Error {
  constructor(keys: readonly string[], cause: "lost" | "archived") {
    const files = `${keys[0]}${andMore(keys.length)}`;
    super(
      cause === "lost"
        ? `The mirror lacks ${files}, because the volume's own copy is damaged or missing. All else is shipped, and the last whole state is kept. Run \`safefile verify\`.`
        : `The bucket has archived ${files}, which a rebuild needs and cannot read. Remove the rule that archives current objects, and run \`safefile mirror verify\`, which sends them again.`,
    );
    this.name = "MirrorIncompleteError";
  }
}

/** Receives reports of the damage that an upload finds and repairs. */
export interface ShipperListener {
  /** The mirror has no state at all. */
  empty(): void;
  /** Another program has damaged the mirror. `what` completes the sentence "The mirror …". */
  harmed(what: string): void;
  /** Called after a capture schedule that the volume had lost was restored from the mirror. */
  fetched(place: string): void;
}

/** Compaction has replaced a file of the shipment before it was sent. */
class SweptError extends Error {}

/**
 * Uploads the history to the mirror. Each round (a call of `ship`) uploads the current "state": a manifest, with what
 * else a rebuild needs (docs/internals/mirror.md).
 *
 * Invariant: at every moment, the newest complete state in the mirror is one that the volume really had. The manifest
 * is a consistent cut across all replicas, its files are immutable and are uploaded first, and the state follows with
 * one atomic put. So an interrupted round leaves only extra files.
 *
 * Rounds of different replicas may overlap. That is safe: a replica that resumes after a long pause can only add files,
 * and a state that sorts before the newest. Only taking the cut involves the volume's writers, and that step never
 * calls the mirror, so a hung mirror delays no write.
 */
export class Shipper {
  /** The bytes that the current round, or the last failed round, has yet to upload. */
  pendingBytes = 0;
  /** The part of `pendingBytes` that is in content packs whose turn has not come. */
  private laterBytes = 0;
  sentBytes = 0;
  newest: NewestState | undefined;
  readonly lineage: MirrorLineage;
  readonly audit: AuditShipper;
  private readonly shipments: Shipments;
  private readonly holdings: InventoryCache;
  private readonly schedules: ScheduleShipper;
  /** The keys of files that are damaged or missing on the volume. Their upload is retried only after `forget`. */
  private readonly lost = new Set<string>();
  /** A cache of the separate object files that each pack references, by pack name. */
  private objects = new Map<string, readonly LooseObject[]>();
  /**
   * By name, the packs whose content packs were all sent or found since the last listing, with the keys of those that
   * are lost or archived. So a round looks only at the content packs of new packs.
   */
  private readonly settled = new Map<string, Readonly<Record<"lost" | "archived", readonly string[]>>>();

  constructor(
    private readonly dependencies: MirrorDependencies,
    private readonly listener: ShipperListener,
  ) {
    this.holdings = new InventoryCache(dependencies);
    this.shipments = new Shipments(dependencies);
    this.schedules = new ScheduleShipper(dependencies, this.holdings, {
      sent: (sizeBytes) => (this.sentBytes += sizeBytes),
      fetched: (place) => listener.fetched(place),
    });
    this.lineage = new MirrorLineage(dependencies, (key) => listener.harmed(`holds a foreign object, ${key}`));
    this.audit = new AuditShipper(dependencies, (sizeBytes) => (this.sentBytes += sizeBytes));
  }

  /** Drops the caches, so that the next round lists the whole mirror and uploads any missing files again. */
  forget(): void {
    this.newest = undefined;
    this.holdings.forget();
    this.lost.clear();
    this.settled.clear();
    this.audit.forget();
  }

  /**
   * Runs one round. Returns a time before which all acknowledged changes are in the mirror. Even if nothing has
   * changed, it checks that some files of the newest state are still there, or all files if `isThorough`. Throws
   * MirrorStoreError, MirrorRefusedError and MirrorIncompleteError.
   */
  async ship(signal: AbortSignal, isThorough: boolean): Promise<number> {
    await tracedStage("mirror.check", async () => {
      await this.isUnchanged(signal);
      await this.check(signal, isThorough);
    });
    const shipment = await tracedStage("mirror.state", () => this.shipState(signal));
    await this.holdings.saveTags();
    await tracedStage("mirror.audit", () => this.audit.ship(signal));
    const state = this.newest?.state;
    if (state?.lost.length) throw new MirrorIncompleteError(state.lost, "lost");
    const archived = state ? this.holdings.archivedOf(filesOf(state)) : [];
    for (const each of this.settled.values()) for (const key of each.archived) archived.push(key);
    if (archived.length > 0) throw new MirrorIncompleteError(archived, "archived");
    await this.keepSpare(shipment.manifest, signal);
    return shipment.timeMs;
  }

  /** Uploads a file while verifying it. If the volume's copy is bad, it throws an error that `isBroken` recognizes. */
  async send(file: MirrorFile, signal: AbortSignal, onSent: (sizeBytes: number) => void = () => undefined) {
    if (isPartKey(file.key)) return await this.schedules.resend(file, signal);
    const { volume, store, sealer } = this.dependencies;
    const own = this.counted(readOwn(volume, sealer.keys, file), onSent);
    await store.put(file.key, file.isObject ? sealed(sealer, file.key, own) : own, signal, file.sizeBytes);
    await this.holdings.arrived(file.key, signal);
  }

  /**
   * Reserves space in the mirror for one more pack. A purge must upload the rewritten pack before the old pack can be
   * deleted, even on a full mirror. Errors are ignored, because the reserve is optional.
   */
  private async keepSpare({ packs }: Manifest, signal: AbortSignal): Promise<void> {
    const largestBytes = packs.reduce((most, { sizeBytes }) => Math.max(most, sizeBytes), 0);
    const sizeBytes = Math.min(SPARE_BYTES_MAX, largestBytes + SPARE_BYTES_MIN);
    await this.dependencies.store.keepSpare?.(sizeBytes, signal).catch(() => undefined);
  }

  private async *counted(chunks: AsyncIterable<Uint8Array>, onSent: (sizeBytes: number) => void) {
    for await (const chunk of chunks) {
      yield chunk;
      this.sentBytes += chunk.length;
      onSent(chunk.length);
    }
  }

  private isShipped(shipment: Shipment): boolean {
    const state = this.newest?.state;
    return state !== undefined && hasSchedulesOf(state, shipment) && stateDigestOf(state) === stateDigestOf(shipment);
  }

  /**
   * A capture that finds nothing may rewrite tables of the catalog, though no record has changed that a rebuild needs.
   * The shipment then keeps the tables that the mirror has, so that an idle volume sends nothing.
   */
  private withShippedCatalog(shipment: Shipment): Shipment {
    const catalog = this.newest?.state?.manifest.catalog;
    const isThere = ({ key }: MirrorFile): boolean => this.holdings.has(key);
    if (!catalog || !this.isShipped(shipment) || !catalog.tables.map(fileOfTable).every(isThere)) return shipment;
    return { ...shipment, manifest: { ...shipment.manifest, catalog } };
  }

  /** Whether the mirror's newest state is still the cached one. If not, the caches are reloaded. */
  private async isUnchanged(signal: AbortSignal): Promise<boolean> {
    const known = this.newest;
    const newest = await this.lineage.newest(known, signal);
    if (!newest) this.listener.empty();
    if (newest === known && this.holdings.isListed) return true;
    if (newest?.isPutBack)
      this.listener.harmed(`was put back to its earlier state of ${new Date(newest.name.timeMs).toISOString()}`);
    if (newest && !newest.state) this.listener.harmed(`has a newest state that does not read, ${newest.name.key}`);
    this.forget();
    await this.holdings.list(newest?.state, signal);
    this.newest = newest;
    return false;
  }

  /**
   * Finds files of the newest state that are missing or damaged in the mirror, so that the round uploads them again.
   */
  private async check(signal: AbortSignal, isThorough: boolean): Promise<void> {
    const known = this.newest;
    if (!known?.state) return;
    const gone = await this.holdings.check(known.state, isThorough, signal);
    if (gone.length === 0) return;
    // If one file was deleted or overwritten, others probably were, too. List the whole mirror again.
    this.forget();
    await this.isUnchanged(signal);
    // Report no damage if another replica has uploaded a later state meanwhile. It may have pruned the missing files.
    if (this.newest?.name.key !== known.name.key || !this.newest.state) return;
    if (gone.includes(known.name.key)) this.newest = { name: known.name, state: undefined };
    this.listener.harmed(`has lost ${gone[0]}${andMore(gone.length)} (deleted, overwritten or archived)`);
  }

  private async shipState(signal: AbortSignal): Promise<Shipment> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const taken = (await this.shipments.present()) ?? (await this.shipments.take(signal));
      const shipment = await this.schedules.addTo(taken, this.newest, signal);
      try {
        if (await this.shipOnce(this.withShippedCatalog(shipment), signal)) return shipment;
      } catch (error) {
        if (!(error instanceof SweptError)) throw error;
      }
    }
    throw new Error(`compaction or another replica was faster than the transfer, ${ATTEMPTS_MAX} times in a row`);
  }

  /**
   * Uploads the files of `shipment`, then the state. False if the mirror has changed meanwhile, or another replica is
   * about to change it.
   */
  private async shipOnce(shipment: Shipment, signal: AbortSignal): Promise<boolean> {
    const { volume, archive, store, sealer } = this.dependencies;
    const { objects, unread } = await this.objectsIn(shipment.manifest);
    const files = filesOf({ manifest: shipment.manifest, objects });
    const contents = await this.unsettledIn(shipment.manifest, unread, signal);
    // Send the content packs last. Compaction soon replaces the packs that refer to them, but seldom removes them.
    await this.sendAll(files, signal);
    for (const [pack, own] of contents) await this.sendContents(pack, own, signal);
    const lost = files.flatMap(({ key }) => (this.lost.has(key) || unread.has(key) ? key : []));
    for (const key of new Set([...this.settled.values()].flatMap((each) => each.lost))) lost.push(key);
    lost.sort();
    const listed = (state: Pick<MirrorState, "manifest" | "lost"> | undefined) =>
      JSON.stringify([state?.lost.toSorted(), state?.manifest.catalog.tables.map(({ name }) => name)]);
    if (this.isShipped(shipment) && listed({ ...shipment, lost }) === listed(this.newest?.state)) return true;
    // Check the mirror again: another replica may have uploaded a newer state while the files were being sent.
    if (!(await this.isUnchanged(signal))) return false;
    if ((this.newest?.name.epoch ?? 0) > numberOf(shipment.manifestName)) return false;
    // Make the manifest durable first. Otherwise a power cut could leave the volume behind its own mirror.
    await archive.manifests.durable();
    // The same manifest may be uploaded twice. Give the second state a later time, so that its key sorts last.
    const timeMs = Math.max(
      shipment.timeMs,
      this.newest?.name.manifestName === shipment.manifestName ? this.newest.name.timeMs + 1 : 0,
    );
    const name = nameState({ ...shipment, timeMs, isPartial: lost.length > 0 });
    // The flags of the format describe this volume alone. For a rebuilt volume, the options of the rebuild decide them.
    const format = { volumeId: (await openFormat(volume)).volumeId, version: FORMAT_VERSION, features: [] };
    const state: MirrorState = { ...shipment, ...name, format, objects, lost, schedules: [] };
    await this.lineage.recordIntent(name.manifestName);
    if (await this.lineage.isOvertaken(name)) return false;
    const bytes = encodeState(state);
    await store.put(name.key, sealed(sealer, name.key, [bytes]), signal);
    this.sentBytes += bytes.length;
    await this.lineage.confirm(name, this.newest, signal);
    await this.holdings.arrived(name.key, signal);
    this.newest = { name, state };
    // Check again whether another replica has begun a prune (a removal of old mirror data), which may have deleted
    // files of this state. A prune that begins after this check is harmless, because it will see this state and keep
    // its files.
    return !(await this.lineage.isOvertaken(name));
  }

  /** The content packs of the packs that are not settled. Adds the keys of packs that are too damaged to `unread`. */
  private async unsettledIn({ packs }: Manifest, unread: Set<string>, signal: AbortSignal) {
    const { reader, archive } = this.dependencies;
    const listed = new Set(packs.map(({ name }) => name));
    for (const name of this.settled.keys()) if (!listed.has(name)) this.settled.delete(name);
    const contents = new Map<ListedPack, MirrorFile[]>();
    for (const pack of withContents(packs).filter(({ name }) => !this.settled.has(name))) {
      const { files, unknown } = await new ContentLists(reader, archive.packs, signal).of([pack]);
      if (unknown.length === 0) contents.set(pack, files);
      else await this.noteUnread(pack, unread);
    }
    const all = new Map([...contents.values()].flat().map((file) => [file.key, file]));
    this.laterBytes = [...all.values()].reduce(
      (sum, { key, sizeBytes }) => sum + (this.holdings.has(key) ? 0 : sizeBytes),
      0,
    );
    return contents;
  }

  private async sendContents(pack: ListedPack, files: readonly MirrorFile[], signal: AbortSignal): Promise<void> {
    const { holdings } = this;
    const unsent = files.filter(({ key }) => !holdings.has(key));
    this.laterBytes = Math.max(
      0,
      unsent.reduce((rest, { sizeBytes }) => rest - sizeBytes, this.laterBytes),
    );
    const sent = await this.sendAll(files, signal, fileOfPack(pack).key);
    if (!holdings.has(listKeyOf(pack))) await this.sendList(pack, files, signal);
    const state = this.newest?.state;
    const wasWhole =
      state?.manifest.packs.some(({ name }) => name === pack.name) && !state.lost.includes(fileOfPack(pack).key);
    const gone = wasWhole ? sent.filter(({ key }) => !state?.lost.includes(key)) : [];
    if (gone[0]) this.listener.harmed(`has lost ${gone[0].key}${andMore(gone.length)} (deleted or overwritten)`);
    const lost = files.flatMap(({ key }) => (this.lost.has(key) ? key : []));
    this.settled.set(pack.name, { lost, archived: holdings.archivedOf(files) });
  }

  /** Uploads the list of a pack's content packs. */
  async sendList(pack: ListedPack, files: readonly MirrorFile[], signal: AbortSignal): Promise<void> {
    const { store, sealer } = this.dependencies;
    const [key, bytes] = [listKeyOf(pack), encodeList(files)];
    await store.put(key, sealed(sealer, key, [bytes]), signal);
    this.sentBytes += bytes.length;
    await this.holdings.arrived(key, signal);
  }

  /** Returns the files that the mirror lacked. `owner` is the key of the pack that refers to them, if one does. */
  private async sendAll(files: readonly MirrorFile[], signal: AbortSignal, owner?: string): Promise<MirrorFile[]> {
    const lacking = (await this.holdings.lackingOf(files, signal)).filter(({ key }) => !this.lost.has(key));
    // Upload the small files first, because compaction is likely to replace them soonest.
    lacking.sort((left, right) => left.sizeBytes - right.sizeBytes);
    this.pendingBytes = lacking.reduce((sum, { sizeBytes }) => sum + sizeBytes, this.laterBytes);
    let isSwept = false;
    await eachOf(lacking, TRANSFERS_PARALLEL, async (file) => {
      let sentBytes = 0;
      try {
        await this.send(file, signal, (sizeBytes) => {
          sentBytes += sizeBytes;
          this.pendingBytes -= sizeBytes;
        });
      } catch (error) {
        this.pendingBytes += sentBytes;
        if (!isBroken(error)) throw error;
        this.pendingBytes -= file.sizeBytes;
        // The file is damaged, or compaction has replaced it. Send the other files anyway: a retry needs most of them.
        if (await this.counts(owner ?? file.key)) await this.giveUp(file, signal);
        else isSwept = true;
      }
    });
    if (isSwept) throw new SweptError();
    return lacking;
  }

  private async giveUp({ key, name }: MirrorFile, signal: AbortSignal): Promise<void> {
    const { archive, history } = this.dependencies;
    const table = archive.manifests.known.manifest.catalog.tables.find((each) => each.name === name);
    if (table && (await archive.manifests.tables.badCopiesOf(table)).length < 2) {
      await archive.manifests.tables.renew(table, fileOfTable(table).place);
      throw new SweptError();
    }
    if (!name.endsWith(".heads")) return void this.lost.add(key);
    // A head table can be rebuilt from the packs. Report the damage, and run the maintenance that rebuilds it.
    await archive.tables.note(new PackDamagedError(name, 0, "it does not match its digests"));
    await history.maintain("repair of the store", signal, (run) => run.withRetries(() => run.maintainTables()));
    if (!(await this.counts(key))) throw new SweptError();
    this.lost.add(key);
  }

  /** Whether the present manifest still needs the file. */
  private async counts(key: string): Promise<boolean> {
    return namesListedIn((await this.dependencies.archive.manifests.current()).manifest).includes(ownerOfKey(key));
  }

  /** Lists the object files that the packs reference. `unread` has the keys of packs that are too damaged to tell. */
  private async objectsIn({ packs }: Manifest) {
    const before = this.objects;
    const unread = new Set<string>();
    this.objects = new Map();
    for (const pack of packs.filter(({ looseBytes }) => looseBytes)) {
      try {
        this.objects.set(
          pack.name,
          before.get(pack.name) ?? (await looseObjectsOf(this.dependencies.archive.packs, pack)),
        );
      } catch (error) {
        if (!isPackDamage(error)) throw error;
        await this.noteUnread(pack, unread);
      }
    }
    return { objects: [...this.objects.values()].flat(), unread };
  }

  /** Throws SweptError if the pack could not be read because compaction has replaced it. */
  private async noteUnread(pack: ListedPack, unread: Set<string>): Promise<void> {
    const { key } = fileOfPack(pack);
    if (!(await this.counts(key))) throw new SweptError();
    unread.add(key);
  }
}
