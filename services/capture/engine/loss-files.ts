/**
 * The files in which captures keep count of deleted and damaged files ("losses"), to detect mass damage. A loss is a
 * difference between a live entry and its head, the newest revision of its path.
 */
import { crc32c } from "@node-rs/crc32";
import { ulid } from "ulid";
import { forEachInSlices, yieldIfDue } from "../../model/async/event-loop.js";
import { FINGERPRINTS_MAX, Fingerprints, fingerprintOf } from "../../model/fingerprints.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { renameOnce } from "../../volume/network/repeats.js";
import { readWhole } from "../../volume/network/stale-names.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import { succeeded, type Volume } from "../../volume/volume.js";

const DIRECTORY = "captures/losses";
const OWN_NAME = /^(?:tree\.[0-9a-f]{64}|(?:alarm|remains|draft)\.[0-9A-Z]{26})$/;
/**
 * The name of a file that is written when a volume is rebuilt from its mirror. It lists the entries that the rebuild
 * has left different from their heads, so that the next capture does not count them as losses.
 */
export const REBUILT = "rebuilt";
/** The name of the file with the details of an alarm. It is written once, before the alarm opens. */
export const detailsNameOf = (incident: string): string => `alarm.${incident}`;
/** The name of the file with the last count of an alarm's remaining files. */
export const remainsNameOf = (incident: string): string => `remains.${incident}`;
const CRC_BYTES = 4;
const PAIR_BYTES = 16;
const BYTES_MAX = PAIR_BYTES * FINGERPRINTS_MAX + 1024 * 1024;

/**
 * A fingerprint of one difference between a head and its live entry. Each capture finds the difference again until it
 * is stored, and this key keeps it from being counted twice.
 */
export function differenceKeyOf(
  { path, operation }: HeadEntry,
  live: { readonly type: string; readonly sizeBytes: number; readonly mtimeNs: bigint } | undefined,
): number {
  // Use whole seconds. A rebuild computes this key from the mtime that it sets, and a capture from the mtime that it
  // reads back, which some file systems have rounded.
  const state = live?.type === "file" ? `${live.sizeBytes} ${live.mtimeNs / 1_000_000_000n}` : Boolean(live);
  return fingerprintOf(`${operation} ${state} ${path}`);
}

/**
 * Stores the loss counts and details of alarms, outside the manifest. A file has a CRC-32C, a line of JSON, and
 * key-value pairs of doubles. A damaged file is treated as missing: no open alarm and no revision depends on it.
 */
export class LossFiles {
  constructor(private readonly volume: Volume) {}

  async read<Header>(leaf: string): Promise<{ header: Header; table: Fingerprints } | undefined> {
    const name = this.nameOf(leaf);
    const bytes = (await this.volume.isThere(name)) && (await readWhole(this.volume, name, BYTES_MAX));
    if (!bytes || bytes.length <= CRC_BYTES || bytes.readUInt32LE() !== crc32c(bytes.subarray(CRC_BYTES)))
      return undefined;
    const end = bytes.indexOf("\n", CRC_BYTES);
    const [own, header] = JSON.parse(bytes.toString("utf8", CRC_BYTES, end));
    if (own !== leaf) return undefined;
    const table = new Fingerprints();
    for (let at = end + 1; at < bytes.length; at += PAIR_BYTES) {
      table.set(bytes.readDoubleLE(at), bytes.readDoubleLE(at + 8));
      if (table.size % 1024 === 0) await yieldIfDue();
    }
    return { header, table };
  }

  /** Replaces a file durably, also on a full volume. */
  async write(leaf: string, header: object, table = new Fingerprints()): Promise<void> {
    const { volume } = this;
    const line = Buffer.from(`${JSON.stringify([leaf, header])}\n`);
    const bytes = Buffer.alloc(CRC_BYTES + line.length + PAIR_BYTES * table.size);
    let at = CRC_BYTES + line.copy(bytes, CRC_BYTES);
    await forEachInSlices(table, ([key, value]) => {
      at = bytes.writeDoubleLE(value, bytes.writeDoubleLE(key, at));
    });
    bytes.writeUInt32LE(crc32c(bytes.subarray(CRC_BYTES)));
    await orFromReserve(async () => {
      await this.makeDirectory("captures", ".");
      await this.makeDirectory(DIRECTORY, "captures");
      const draft = this.nameOf(`draft.${ulid()}`);
      try {
        await using file = await volume.create(draft);
        await file.write(bytes, 0);
        await file.sync();
        await renameOnce(volume, draft, this.nameOf(leaf));
      } catch (error) {
        await volume.unlink(draft).catch(() => undefined);
        throw error;
      }
      await volume.syncDirectory(volume.control(DIRECTORY));
    });
  }

  async remove(leaf: string): Promise<void> {
    await succeeded(this.volume.unlink(this.nameOf(leaf)), ["ENOENT"]);
  }

  /** Removes the files from before `beforeMs`, except for REBUILT and those in `kept`. */
  async sweep(beforeMs: number, kept: ReadonlySet<string>): Promise<void> {
    for (const leaf of (await this.volume.list(this.volume.control(DIRECTORY))) ?? []) {
      const stat = OWN_NAME.test(leaf) && !kept.has(leaf) && (await this.volume.stat(this.nameOf(leaf)));
      if (stat && Number(stat.mtimeNs / 1_000_000n) < beforeMs) await this.remove(leaf);
    }
  }

  private async makeDirectory(name: string, parent: string): Promise<void> {
    const { volume } = this;
    if (await succeeded(volume.makeDirectory(volume.control(name)), ["EEXIST"]))
      await volume.syncDirectory(volume.control(parent));
  }

  private nameOf(leaf: string) {
    return this.volume.control(`${DIRECTORY}/${leaf}`);
  }
}
