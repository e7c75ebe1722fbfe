import type { Manifest } from "../history/manifest/manifest.js";
import { numberOf } from "../history/manifest/manifests.js";
import { isPackDamage } from "../history/packs/failures.js";
import { PackDamagedError } from "../history/packs/pack.js";
import { eachOf } from "../model/each.js";
import { andMore } from "../monitoring/incidents/incident.js";
import { openFormat } from "../storage/protocol/format.js";
import { AuditShipper } from "./audit-shipper.js";
import { type MirrorDependencies, PARALLEL } from "./dependencies.js";
import { isBroken, objectsOf, readOwn } from "./files.js";
import { Lineage, type Newest } from "./lineage.js";
import { holds, type Inventory } from "./reader.js";
import { sealed } from "./sealed.js";
import { type Shipment, Shipments } from "./shipments.js";
import {
  encodeState,
  essenceOf,
  fileOfPack,
  filesOf,
  type LooseObject,
  type MirrorFile,
  nameState,
  type State,
} from "./state.js";

/** How often a round begins again because compaction has replaced a file. What has arrived stays. */
const ATTEMPTS_MAX = 10;

/** A file of the manifest is damaged on the volume, and the mirror never got it. All else has arrived. */
export class MirrorIncompleteError extends Error {
  constructor(lost: readonly string[]) {
    super(
      `The mirror lacks ${lost[0]}${andMore(lost.length)}, because the volume's own copy is damaged or missing. All else is shipped, and the last whole state is kept. Run \`safefile verify\`.`,
    );
    this.name = "MirrorIncompleteError";
  }
}

/** Compaction has replaced a file of the shipment before it was sent. */
class SweptError extends Error {}

/**
 * Puts states into the mirror: first the files that it lacks, then the state (docs/internals/mirror.md). A round may
 * break off anywhere, and may run beside that of another replica.
 */
export class Shipper {
  /** What the round under way, or the last one that failed, has yet to send. */
  pendingBytes = 0;
  sentBytes = 0;
  newest: Newest | undefined;
  readonly lineage: Lineage;
  readonly audit: AuditShipper;
  private readonly shipments: Shipments;
  private inventory: Inventory | undefined;
  /** The keys of files that the volume has lost. They are read again only after `forget`. */
  private readonly lost = new Set<string>();
  /** By the name of their pack. */
  private objects = new Map<string, readonly LooseObject[]>();

  constructor(
    private readonly dependencies: MirrorDependencies,
    /** Called when the mirror turns out to have no state at all. */
    private readonly onEmpty: () => void,
  ) {
    this.shipments = new Shipments(dependencies);
    this.lineage = new Lineage(dependencies);
    this.audit = new AuditShipper(dependencies, (sizeBytes) => (this.sentBytes += sizeBytes));
  }

  /** Makes the next round list the whole mirror, and put what has vanished from it. */
  forget(): void {
    this.newest = undefined;
    this.inventory = undefined;
    this.lost.clear();
    this.audit.forget();
  }

  /**
   * Returns a time before which all that was acknowledged is in the mirror. While nothing is new, it calls the mirror
   * only if it `mustLook`. Throws MirrorStoreError, MirrorRefusedError and MirrorIncompleteError.
   */
  async ship(signal: AbortSignal, mustLook: boolean): Promise<number> {
    let shipment = await this.shipments.present();
    if (mustLook || !shipment || !this.isShipped(shipment) || (await this.audit.isDue())) {
      await this.look(signal);
      shipment = await this.shipState(signal);
      await this.audit.ship(signal);
    }
    const lost = this.newest?.state?.lost ?? [];
    if (lost.length > 0) throw new MirrorIncompleteError(lost);
    return shipment.timeMs;
  }

  /** Sends a file of the volume, after a check of each byte. Throws what `isBroken` tells. */
  async send(file: MirrorFile, signal: AbortSignal, onSent: (sizeBytes: number) => void = () => undefined) {
    const { volume, store, sealer } = this.dependencies;
    const own = this.counted(readOwn(volume, sealer.keys, file), onSent);
    await store.put(file.key, file.isObject ? sealed(sealer, file.key, own) : own, signal);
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
    return state !== undefined && this.inventory !== undefined && essenceOf(state) === essenceOf(shipment);
  }

  /** True if the mirror is as this replica has left it. */
  private async look(signal: AbortSignal): Promise<boolean> {
    const known = this.newest;
    const newest = await this.lineage.newest(known, signal);
    if (!newest) this.onEmpty();
    if (newest === known && this.inventory) return true;
    this.forget();
    this.inventory = await this.dependencies.reader.inventory(signal);
    this.newest = newest;
    return false;
  }

  private async shipState(signal: AbortSignal): Promise<Shipment> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const shipment = (await this.shipments.present()) ?? (await this.shipments.take(signal));
      try {
        if (await this.shipOnce(shipment, signal)) return shipment;
      } catch (error) {
        if (!(error instanceof SweptError)) throw error;
      }
    }
    throw new Error(`compaction or another replica was faster than the transfer, ${ATTEMPTS_MAX} times in a row`);
  }

  /** False if the mirror has changed meanwhile. */
  private async shipOnce(shipment: Shipment, signal: AbortSignal): Promise<boolean> {
    const { volume, archive, store, sealer } = this.dependencies;
    const { objects, unread } = await this.objectsIn(shipment.manifest);
    const files = filesOf({ ...shipment, objects });
    await this.sendAll(files, signal);
    const lost = files.flatMap(({ key }) => (this.lost.has(key) || unread.has(key) ? key : []));
    if (this.isShipped(shipment) && lost.join() === this.newest?.state?.lost.join()) return true;
    // The transfer may have been long, or this replica frozen.
    if (!(await this.look(signal))) return false;
    if ((this.newest?.name.epoch ?? 0) > numberOf(shipment.manifestName)) return false;
    // A power cut must not take back a manifest that the mirror has.
    await archive.manifests.durable();
    // Of two states of one manifest, the later has to sort last.
    const timeMs = Math.max(
      shipment.timeMs,
      this.newest?.name.manifestName === shipment.manifestName ? this.newest.name.timeMs + 1 : 0,
    );
    const name = nameState({ ...shipment, timeMs, isPartial: lost.length > 0 });
    const state: State = { ...shipment, ...name, format: await openFormat(volume), objects, lost };
    await this.lineage.offer(name.manifestName);
    const bytes = encodeState(state);
    await store.put(name.key, sealed(sealer, name.key, [bytes]), signal);
    this.sentBytes += bytes.length;
    const before = this.newest?.name;
    this.newest = { name, state };
    if (before) await this.lineage.arrived(name, before);
    return true;
  }

  private async sendAll(files: readonly MirrorFile[], signal: AbortSignal): Promise<void> {
    const inventory = this.inventory ?? new Map();
    const lacking = files.filter((file) => !holds(inventory, file) && !this.lost.has(file.key));
    // Compaction replaces the small ones soonest.
    lacking.sort((left, right) => left.sizeBytes - right.sizeBytes);
    this.pendingBytes = lacking.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    let isSwept = false;
    await eachOf(lacking, PARALLEL, async (file) => {
      let sentBytes = 0;
      try {
        await this.send(file, signal, (sizeBytes) => {
          sentBytes += sizeBytes;
          this.pendingBytes -= sizeBytes;
        });
        inventory.set(file.key, file.sizeBytes);
      } catch (error) {
        this.pendingBytes += sentBytes;
        if (!isBroken(error)) throw error;
        this.pendingBytes -= file.sizeBytes;
        // The others still go: most of them are in the next shipment, too.
        if (await this.counts(file.key)) await this.giveUp(file, signal);
        else isSwept = true;
      }
    });
    if (isSwept) throw new SweptError();
  }

  private async giveUp({ key, name }: MirrorFile, signal: AbortSignal): Promise<void> {
    const { archive, history } = this.dependencies;
    if (!name.endsWith(".heads")) return void this.lost.add(key);
    // Compaction builds a damaged table again from the packs.
    await archive.tables.note(new PackDamagedError(name, 0, "it does not match its digests"));
    await history.maintain("repair of the store", signal, (run) => run.withRetries(() => run.tendTables()));
    if (!(await this.counts(key))) throw new SweptError();
    this.lost.add(key);
  }

  /** Whether the present manifest still needs the file. The key of an object begins with the name of its pack. */
  private async counts(key: string): Promise<boolean> {
    const { packs, heads = [] } = (await this.dependencies.archive.manifests.current()).manifest;
    const owner = key.split(/[/-]/)[1];
    return [...packs, ...heads].some(({ name }) => name === owner);
  }

  /** `unread` has the keys of damaged packs, whose objects are not known. */
  private async objectsIn({ packs }: Manifest) {
    const before = this.objects;
    const unread = new Set<string>();
    this.objects = new Map();
    for (const pack of packs.filter(({ looseBytes }) => looseBytes)) {
      try {
        this.objects.set(pack.name, before.get(pack.name) ?? (await objectsOf(this.dependencies.archive.packs, pack)));
      } catch (error) {
        if (!isPackDamage(error)) throw error;
        const { key } = fileOfPack(pack);
        if (!(await this.counts(key))) throw new SweptError();
        unread.add(key);
      }
    }
    return { objects: [...this.objects.values()].flat(), unread };
  }
}
