import { detailsNameOf, LossFiles } from "../capture/engine/loss-files.js";
import { ignoreDamagedCatalog } from "../history/catalog/flush.js";
import { withoutLaterStates } from "../history/manifest/catalog-changes.js";
import type { Current } from "../history/manifest/manifests.js";
import { isIncarnationId } from "../model/operation.js";
import { type Snapshot, unsettledAlarmsIn } from "../model/snapshot.js";
import { SUSPECTS_NAME } from "../monitoring/incidents/suspects.js";
import { beatMs } from "../storage/journal/members.js";
import { namesIn } from "../storage/protocol/names.js";
import { readWhole } from "../volume/network/stale-names.js";
import type { MirroredParts } from "./dependencies.js";
import type { MirrorState } from "./state.js";

/** A manifest to upload to the mirror, with its timestamps and the small files that are uploaded with it. */
export type Shipment = Pick<
  MirrorState,
  "manifestName" | "manifest" | "scheduleParts" | "suspects" | "alarms" | "timeMs" | "endMs"
>;

/** Produces manifests that are consistent cuts: they have all changes before one point in time, and none after it. */
export class Shipments {
  constructor(private readonly parts: MirroredParts) {}

  /**
   * Returns the current manifest as a shipment if it already has all changes, meaning that no journal has unpacked
   * records. Otherwise returns undefined, and the caller must use `take`. Unlike `take`, this writes nothing to the
   * volume.
   */
  async present(): Promise<Shipment | undefined> {
    const { volume, archive, journals } = this.parts;
    const timeMs = await this.nowMs();
    const current = await archive.manifests.current();
    if (!current.manifest.heads) return undefined;
    for (const incarnation of (await namesIn(volume, "journal")).filter(isIncarnationId))
      for await (const _record of journals.scan(incarnation, archive.markOf(incarnation))) return undefined;
    // A compaction during the scan could have made the journals look empty, although `current` lacks their records. So
    // use `current` only if the manifest generation is unchanged.
    const isSame = (await archive.manifests.current()).manifest.generation === current.manifest.generation;
    return isSame ? await this.shipmentOf(current, timeMs) : undefined;
  }

  /** Marks a consistent cut in the journals of all replicas, as a snapshot does, and compacts up to it. */
  async take(signal: AbortSignal): Promise<Shipment> {
    const { history } = this.parts;
    const { manifests } = history;
    const before = await manifests.current();
    const timeMs = await this.nowMs();
    let taken = before;
    await history.snapshotting.cuts.take({
      compact: () => history.pack(signal),
      use: (manifest) => {
        // Remember the manifest at the cut. `known` is a cached value, but it is safe to use: this callback runs inside
        // a compare-and-swap of the manifest, which succeeds only if the cached manifest is still current.
        taken = history.manifests.known;
        return manifest;
      },
      signal,
    });
    // A capture that has ended meanwhile may have revisions that lie after the cut.
    const changed = manifests.catalogOf(taken.manifest).capturesSince(before.manifest.catalog);
    const manifest = await withoutLaterStates(manifests, taken.manifest, changed, timeMs).catch(ignoreDamagedCatalog);
    return await this.shipmentOf({ ...taken, ...(manifest && { manifest }) }, timeMs);
  }

  private async shipmentOf({ name, manifest }: Current, timeMs: number): Promise<Shipment> {
    const suspects = await this.filesIn("incidents", SUSPECTS_NAME);
    const catalog = this.parts.archive.manifests.catalogOf(manifest);
    const alarms = await this.alarmsIn((await catalog.goodStates().catch(ignoreDamagedCatalog)) ?? []);
    return { manifestName: name, manifest, suspects, alarms, timeMs, endMs: Math.max(timeMs, Date.now()) };
  }

  private async alarmsIn(snapshots: readonly Snapshot[]): Promise<MirrorState["alarms"]> {
    const files = new LossFiles(this.parts.volume);
    const alarms = [];
    for (const { incident } of unsettledAlarmsIn(snapshots)) {
      const stored = await files.read<object>(detailsNameOf(incident));
      if (stored) alarms.push({ incident, details: stored.header });
    }
    return alarms;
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

  /**
   * The timestamp for a shipment: the later of the local time and this replica's last heartbeat, which the file
   * system's clock has dated. This guards against a local clock that is behind. The mirror keeps the previous shipment
   * for a fixed period from this timestamp, so too early a timestamp would make that shipment expire too soon.
   */
  private async nowMs(): Promise<number> {
    const { volume, incarnation } = this.parts;
    const ownMs = Date.now();
    return Math.max(ownMs, await beatMs(volume, incarnation.id));
  }
}
