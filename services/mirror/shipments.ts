import type { Current } from "../history/manifest/manifests.js";
import { SCHEDULES } from "../jobs/schedule-files.js";
import { capturedUntil } from "../model/captured-state.js";
import { isIncarnationId } from "../model/operation.js";
import { SUSPECTS_NAME } from "../monitoring/incidents/suspects.js";
import { allows } from "../old-formats/capabilities.js";
import { beatMs } from "../storage/journal/members.js";
import { namesIn } from "../storage/protocol/names.js";
import { readWhole } from "../volume/stale-names.js";
import type { MirroredParts } from "./dependencies.js";
import type { MirrorState } from "./state.js";

/** A state that the volume has had, on its way to the mirror. */
export type Shipment = Pick<MirrorState, "manifestName" | "manifest" | "schedules" | "suspects" | "timeMs" | "endMs">;

/** Brings about manifests that have all changes before one instant, and none after it. */
export class Shipments {
  constructor(private readonly parts: MirroredParts) {}

  /** The present manifest, if no journal has a record behind its mark. It only reads, so an idle volume stays idle. */
  async present(): Promise<Shipment | undefined> {
    const { volume, archive, journals } = this.parts;
    const timeMs = await this.nowMs();
    const current = await archive.manifests.current();
    if (!allows(current.manifest, "headTables") || !current.manifest.heads) return undefined;
    for (const incarnation of (await namesIn(volume, "journal")).filter(isIncarnationId))
      for await (const _record of journals.scan(incarnation, archive.markOf(incarnation))) return undefined;
    // A scan passes over what was packed meanwhile.
    const isSame = (await archive.manifests.current()).manifest.generation === current.manifest.generation;
    return isSame ? await this.shipmentOf(current, timeMs) : undefined;
  }

  /** Has all replicas end their journals at one instant, as a snapshot does, and packs up to there. */
  async take(signal: AbortSignal): Promise<Shipment> {
    const { history } = this.parts;
    await history.upgrade(signal);
    const timeMs = await this.nowMs();
    let taken = history.manifests.known;
    await history.snapshotting.cuts.take({
      compact: () => history.pack(signal),
      use: (manifest) => {
        // The swap goes through only if this is still the manifest that counts.
        taken = history.manifests.known;
        return manifest;
      },
      signal,
    });
    return await this.shipmentOf(taken, timeMs);
  }

  private async shipmentOf({ name, manifest: current }: Current, timeMs: number): Promise<Shipment> {
    const schedules = await this.filesIn(SCHEDULES, /^[0-9a-f]{64}$/);
    const suspects = await this.filesIn("incidents", SUSPECTS_NAME);
    const captures = capturedUntil(current.captures, timeMs);
    const manifest = { ...current, ...(captures && { captures }) };
    return { manifestName: name, manifest, schedules, suspects, timeMs, endMs: Math.max(timeMs, Date.now()) };
  }

  private async filesIn(directory: string, names: RegExp): Promise<MirrorState["schedules"]> {
    const { volume } = this.parts;
    const files = [];
    for (const leaf of ((await volume.list(volume.control(directory))) ?? []).sort()) {
      if (!names.test(leaf)) continue;
      const place = `${directory}/${leaf}`;
      const bytes = await readWhole(volume, volume.control(place));
      if (bytes) files.push({ place, text: bytes.toString() });
    }
    return files;
  }

  /** A state's time lets those before it expire. So a clock that is behind the volume's must not date it. */
  private async nowMs(): Promise<number> {
    const { volume, incarnation } = this.parts;
    const ownMs = Date.now();
    return Math.max(ownMs, await beatMs(volume, incarnation.id));
  }
}
