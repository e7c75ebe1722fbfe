import { hash } from "node:crypto";
import { READS_PARALLEL } from "../jobs/schedule-catalog.js";
import { nameAt, SCHEDULES, type ScheduleFile, ScheduleFiles } from "../jobs/schedule-files.js";
import { shortDigestOf } from "../jobs/schedule-outline.js";
import { eachOf } from "../model/async/each.js";
import { orFromReserve } from "../volume/reserve/reserve-use.js";
import { MirrorDamagedError } from "./blocks.js";
import type { MirrorDependencies } from "./dependencies.js";
import type { InventoryCache } from "./inventory-cache.js";
import type { NewestState } from "./lineage.js";
import { MirroredSchedules } from "./mirrored-schedules.js";
import { encodePart, fileOfPart, PARTS, partKeyOf, partNumberOf, type SchedulePart } from "./schedule-parts.js";
import { sealed } from "./sealed.js";
import type { Shipment } from "./shipments.js";
import type { MirrorFile, MirrorState } from "./state.js";

interface ScheduleShipperListener {
  sent(sizeBytes: number): void;
  /** A schedule that the volume had lost was restored from the mirror. */
  fetched(place: string): void;
}

/** What the catalog knows of the schedules of one part. */
interface Members {
  readonly names: readonly string[];
  readonly fingerprint: string;
}

const fingerprintOf = (digests: readonly (readonly [name: string, digest: string])[]): string =>
  shortDigestOf(
    digests
      .map((pair) => pair.join())
      .sort()
      .join(),
  );

/** Whether `state` has the schedules of `shipment`. */
export const hasSchedulesOf = (state: MirrorState, { scheduleParts = [] }: Shipment): boolean =>
  state.schedules.length === 0 &&
  (state.scheduleParts ?? []).map(({ key }) => key).join() === scheduleParts.map(({ key }) => key).join();

/** Uploads the parts whose schedules have changed (schedule-parts.ts). It reads no schedule of the other parts. */
export class ScheduleShipper {
  private members: { readonly version: number; readonly ofParts: readonly Members[] } | undefined;

  constructor(
    private readonly dependencies: MirrorDependencies,
    private readonly holdings: InventoryCache,
    private readonly listener: ScheduleShipperListener,
  ) {}

  /** Brings the present schedules into the mirror, and returns `shipment` with their parts. */
  async addTo(shipment: Shipment, newest: NewestState | undefined, signal: AbortSignal): Promise<Shipment> {
    await this.dependencies.scheduleCatalog.sweep();
    const { scheduleParts: earlier = [], schedules = [] } = newest?.state ?? {};
    const lacking = new Set((await this.holdings.lackingOf(earlier.map(fileOfPart), signal)).map(({ key }) => key));
    const scheduleParts: SchedulePart[] = [];
    let { endMs } = shipment;
    for (const [number, { names, fingerprint }] of this.membersOfParts().entries()) {
      const before = earlier.find((each) => each.number === number);
      if (before?.fingerprint === fingerprint && !lacking.has(before.key)) scheduleParts.push(before);
      else if (before || names.length + schedules.length > 0) {
        const { bytes, ...facts } = await this.readRepaired(number, names, newest?.state, signal);
        endMs = Math.max(endMs, Date.now());
        if (facts.count === 0) continue;
        const key = before?.sha256 === facts.sha256 ? before.key : partKeyOf(facts.sha256, newest?.name);
        const part = { number, key, ...facts };
        if ((await this.holdings.lackingOf([fileOfPart(part)], signal)).length > 0) await this.put(key, bytes, signal);
        scheduleParts.push(part);
      }
    }
    return { ...shipment, scheduleParts, endMs };
  }

  /** Uploads a damaged part again. Throws MirrorDamagedError if its schedules have changed since. */
  async resend({ key, sha256 }: MirrorFile, signal: AbortSignal): Promise<void> {
    await this.dependencies.scheduleCatalog.refresh();
    // The key does not tell the number of its part. This is rare enough to try all.
    for (const { names } of this.membersOfParts()) {
      const found = await this.read(names);
      if (found.sha256 === Buffer.from(sha256).toString("hex")) return await this.put(key, found.bytes, signal);
    }
    throw new MirrorDamagedError(key, "its schedules have changed since");
  }

  private membersOfParts(): readonly Members[] {
    const { version, entries } = this.dependencies.scheduleCatalog;
    if (this.members?.version === version) return this.members.ofParts;
    const digests = Array.from({ length: PARTS }, (): [string, string][] => []);
    for (const [name, { digest }] of entries) digests[partNumberOf(name)]!.push([name, digest]);
    const ofParts = digests.map((own) => ({ names: own.map(([name]) => name), fingerprint: fingerprintOf(own) }));
    this.members = { version, ofParts };
    return ofParts;
  }

  /** As `read`, after restoring the schedules of `state` that the volume has lost, so that the loss is not mirrored. */
  private async readRepaired(
    number: number,
    names: readonly string[],
    state: MirrorState | undefined,
    signal: AbortSignal,
  ) {
    const { volume, reader } = this.dependencies;
    const { files, ...found } = await this.read(names);
    if (!state) return found;
    const texts = new Map(files.map(({ place, text }) => [place, text]));
    const mirrored = await new MirroredSchedules(reader, state).inPart(number, signal);
    const changed = mirrored.filter(({ place, text }) => texts.get(place) !== text);
    const scheduleFiles = new ScheduleFiles(volume);
    for (const file of await scheduleFiles.lostAmong(changed, state.timeMs)) {
      await orFromReserve(() => scheduleFiles.putBack(file));
      this.listener.fetched(file.place);
    }
    if (changed.length === 0) return found;
    // Another replica may have put back some, too.
    const { files: _files, ...repaired } = await this.read(
      new Set([...names, ...changed.map(({ place }) => nameAt(place))]),
    );
    return repaired;
  }

  private async read(names: Iterable<string>) {
    const files: ScheduleFile[] = [];
    const digests: [string, string][] = [];
    await eachOf(names, READS_PARALLEL, async (name) => {
      const found = await this.dependencies.scheduleCatalog.read(name);
      if (!found) return;
      files.push({ place: `${SCHEDULES}/${name}`, text: found.bytes.toString() });
      digests.push([name, found.digest]);
    });
    const bytes = encodePart(files.sort((left, right) => (left.place < right.place ? -1 : 1)));
    const facts = { count: files.length, fingerprint: fingerprintOf(digests), sizeBytes: bytes.length };
    return { files, bytes, ...facts, sha256: hash("sha256", bytes) };
  }

  private async put(key: string, bytes: Buffer, signal: AbortSignal): Promise<void> {
    const { store, sealer } = this.dependencies;
    await store.put(key, sealed(sealer, key, [bytes]), signal);
    this.listener.sent(bytes.length);
    await this.holdings.arrived(key, signal);
  }
}
