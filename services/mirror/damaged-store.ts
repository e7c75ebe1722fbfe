import assert from "node:assert/strict";
import { recordsIn } from "../history/compaction/redundancy.js";
import { type Current, Manifests } from "../history/manifest/manifests.js";
import { ManifestLostError } from "../history/manifest/witness.js";
import { HEADER_BYTES, volumeIdOf } from "../history/packs/envelope.js";
import { PACKS_DIRECTORY } from "../history/packs/pack.js";
import { isIncarnationId } from "../model/operation.js";
import type { OperationRecord } from "../model/record.js";
import { journalDirectory, segmentOf } from "../storage/journal/position.js";
import { formatLeft } from "../storage/protocol/format.js";
import { ignoreDamage } from "../storage/protocol/heads.js";
import { unless, type Volume } from "../volume/volume.js";

/**
 * Reads what is left of a store (the `.safefile/` directory) that another program has deleted, overwritten or replaced.
 */
export class DamagedStore {
  constructor(private readonly volume: Volume) {}

  async manifest(): Promise<Current | undefined> {
    try {
      const current = await new Manifests(this.volume, () => assert.fail("reading changes no manifest")).current();
      return current.name ? current : undefined;
    } catch (error) {
      if (!(error instanceof ManifestLostError)) throw error;
      return undefined;
    }
  }

  /** Whether the format file, the manifest and all pack headers are unreadable or missing. */
  async isWiped(): Promise<boolean> {
    const { volume } = this;
    if ((await formatLeft(volume)) || (await this.manifest())) return false;
    for (const name of await this.list(PACKS_DIRECTORY)) {
      const reading = volume.readPiece(volume.control(`${PACKS_DIRECTORY}/${name}`), HEADER_BYTES, 0);
      if (volumeIdOf(Buffer.from((await unless(["ENOENT", "EIO"], reading)) ?? []))) return false;
    }
    return true;
  }

  /** The records in journals that are dated `sinceMs` or later, committed or not. */
  async *recordsSince(sinceMs: number): AsyncGenerator<OperationRecord> {
    for (const id of (await this.list("journal")).filter(isIncarnationId))
      for (const segment of (await this.list(journalDirectory(id))).flatMap((name) => segmentOf(name) ?? []))
        try {
          for await (const record of recordsIn(this.volume, id, segment)) if (record.timeMs >= sinceMs) yield record;
        } catch (error) {
          ignoreDamage(error);
        }
  }

  private async list(directory: string): Promise<string[]> {
    return ((await unless(["ENOTDIR"], this.volume.list(this.volume.control(directory)))) ?? []).sort();
  }
}
