import { hash } from "node:crypto";
import { type Items, mapped } from "../../model/async/sequences.js";
import { readWhole } from "../../volume/network/stale-names.js";
import { fromReserve, isFull, unlessFull } from "../../volume/reserve/reserve-use.js";
import { succeeded } from "../../volume/volume.js";
import type { HistoryDependencies } from "../dependencies.js";
import { asKey } from "../packs/table.js";
import type { Sought } from "./copies.js";
import { purgePartsOf } from "./purge-memory.js";
import type { PurgeTarget } from "./selection.js";

const PREFIX = "purged.";
/** A note stays no longer, since a short content can be guessed from its digest. */
const KEEP_MS = 7 * 24 * 3_600_000;
const LINE = /^([0-9a-f]{64}) (SAME_CONTENT|SHARED_BYTES)$/gm;
/** The most digests of a note that takes its space from the reserve, which the removal needs, too. */
const RESERVE_LINES_MAX = 500;
/** Takes the place of the operation in the name of a mark. */
const MARK = "unsearched";

type Parts = Pick<HistoryDependencies, "volume" | "incarnation">;

/**
 * The digests of the contents that purges of one target have removed, in files `purged.<target>.<operation>`. They are
 * written before the removal, and stay until a purge has found no copy. Without them, a purge that is repeated after a
 * kill or a lost answer would not know what to look for, and would call itself complete.
 *
 * Digests that expire, or that a full volume has no room for, leave a *mark*: an empty file, which needs no block. While
 * it is there, no purge of the target is complete. Only a person can look for those copies, and then removes it.
 */
export class PurgeNotes {
  /** Whether digests of an earlier purge are missing. Final after `readEarlier`. */
  isPartial: boolean;
  readonly mark: string;
  private readonly written: string[] = [];

  private constructor(
    private readonly parts: Parts,
    private readonly prefix: string,
    private readonly earlier: readonly string[],
  ) {
    this.mark = prefix + MARK;
    this.isPartial = earlier.includes(this.mark);
  }

  static async of(parts: Parts, { path, revision }: Pick<PurgeTarget, "path" | "revision">): Promise<PurgeNotes> {
    const prefix = `${PREFIX}${hash("sha256", `${revision} ${path}`).slice(0, 16)}.`;
    return new PurgeNotes(parts, prefix, await notesWith(parts, prefix));
  }

  static async removeOld(parts: Parts, nowMs: number): Promise<void> {
    const { volume } = parts;
    for (const name of await notesWith(parts, PREFIX)) {
      const stat = name.endsWith(MARK) ? undefined : await volume.stat(volume.control(name));
      if (!stat || Number(stat.mtimeNs / 1_000_000n) >= nowMs - KEEP_MS) continue;
      await makeMark(parts, name.slice(0, name.indexOf(".", PREFIX.length) + 1) + MARK);
      await removeNote(parts, name);
    }
  }

  /** Whether an earlier purge of the target was interrupted, or has found copies. */
  get hasEarlier(): boolean {
    return this.earlier.length > 0;
  }

  async *readEarlier(): AsyncGenerator<Sought> {
    const { volume } = this.parts;
    for (const name of this.earlier) {
      const note = await readWhole(volume, volume.control(name));
      // It has expired since it was listed.
      if (!note) this.isPartial = true;
      for (const [, digest, relation] of String(note ?? "").matchAll(LINE))
        yield [asKey(Buffer.from(digest!, "hex")), relation as Sought[1]];
    }
  }

  /**
   * A full volume must not stop a purge (I20). It gets a short note from the reserve, and a mark unless that note has all
   * digests. `sought` may be read twice.
   */
  async write(sought: Items<Sought>): Promise<void> {
    const lines = () =>
      mapped(sought, ([digest, relation]) => `${Buffer.from(digest, "latin1").toString("hex")} ${relation}\n`);
    if (await this.writeUnlessFull(purgePartsOf(lines()))) return;
    const first: string[] = [];
    for await (const line of lines()) if (first.push(line) > RESERVE_LINES_MAX) break;
    const isWritten = await fromReserve(() => this.writeUnlessFull([first.slice(0, RESERVE_LINES_MAX)]));
    if (isWritten && first.length <= RESERVE_LINES_MAX) return;
    this.written.push(this.mark);
    await makeMark(this.parts, this.mark).catch(unlessFull);
  }

  private async writeUnlessFull(parts: Items<readonly string[]>): Promise<boolean> {
    const { volume, incarnation } = this.parts;
    try {
      for await (const part of parts) {
        const name = this.prefix + incarnation.nextOperation();
        this.written.push(name);
        await volume.createWith(volume.control(name), part.join(""), true);
      }
      if (this.written.length > 0) await volume.syncDirectory(volume.control("."));
      return true;
    } catch (error) {
      if (!isFull(error)) throw error;
      for (const name of this.written.splice(0)) await removeNote(this.parts, name);
      return false;
    }
  }

  async remove(): Promise<void> {
    for (const name of [...this.earlier, ...this.written]) await removeNote(this.parts, name);
  }
}

const notesWith = async ({ volume }: Parts, prefix: string): Promise<string[]> =>
  ((await volume.list(volume.control("."))) ?? []).filter((name) => name.startsWith(prefix));

const makeMark = ({ volume }: Parts, name: string): Promise<void> =>
  fromReserve(async () => {
    await succeeded(volume.createWith(volume.control(name), "", true), ["EEXIST"]);
    await volume.syncDirectory(volume.control("."));
  });

const removeNote = ({ volume }: Parts, name: string) => succeeded(volume.unlink(volume.control(name)), ["ENOENT"]);
