import { hash } from "node:crypto";
import { type Items, mapped } from "../../model/async/sequences.js";
import { readWhole } from "../../volume/network/stale-names.js";
import { isFull } from "../../volume/reserve/reserve-use.js";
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

type Parts = Pick<HistoryDependencies, "volume" | "incarnation">;

/**
 * The digests of the contents that purges of one target have removed, in files `purged.<target>.<operation>`. They are
 * written before the removal, and stay until a purge has found no copy. Without them, a purge that is repeated after a
 * kill or a lost answer would not know what to look for, and would call itself complete.
 */
export class PurgeNotes {
  private readonly written: string[] = [];

  private constructor(
    private readonly parts: Parts,
    private readonly prefix: string,
    private readonly earlier: readonly string[],
  ) {}

  static async of(parts: Parts, { path, revision }: Pick<PurgeTarget, "path" | "revision">): Promise<PurgeNotes> {
    const prefix = `${PREFIX}${hash("sha256", `${revision} ${path}`).slice(0, 16)}.`;
    return new PurgeNotes(parts, prefix, await notesWith(parts, prefix));
  }

  static async removeOld(parts: Parts, nowMs: number): Promise<void> {
    const { volume } = parts;
    for (const name of await notesWith(parts, PREFIX)) {
      const stat = await volume.stat(volume.control(name));
      if (stat && Number(stat.mtimeNs / 1_000_000n) < nowMs - KEEP_MS) await removeNote(parts, name);
    }
  }

  /** Whether an earlier purge of the target was interrupted, or has found copies. */
  get hasEarlier(): boolean {
    return this.earlier.length > 0;
  }

  async *readEarlier(): AsyncGenerator<Sought> {
    const { volume } = this.parts;
    for (const name of this.earlier)
      for (const [, digest, relation] of String((await readWhole(volume, volume.control(name))) ?? "").matchAll(LINE))
        yield [asKey(Buffer.from(digest!, "hex")), relation as Sought[1]];
  }

  /** Writes nothing on a full volume, which must not stop a purge (I20). */
  async write(sought: Items<Sought>): Promise<void> {
    const { volume, incarnation } = this.parts;
    const lines = mapped(
      sought,
      ([digest, relation]) => `${Buffer.from(digest, "latin1").toString("hex")} ${relation}\n`,
    );
    try {
      for await (const part of purgePartsOf(lines)) {
        const name = this.prefix + incarnation.nextOperation();
        this.written.push(name);
        await volume.createWith(volume.control(name), part.join(""), true);
      }
      if (this.written.length > 0) await volume.syncDirectory(volume.control("."));
    } catch (error) {
      if (!isFull(error)) throw error;
      for (const name of this.written.splice(0)) await removeNote(this.parts, name);
    }
  }

  async remove(): Promise<void> {
    for (const name of [...this.earlier, ...this.written]) await removeNote(this.parts, name);
  }
}

const notesWith = async ({ volume }: Parts, prefix: string): Promise<string[]> =>
  ((await volume.list(volume.control("."))) ?? []).filter((name) => name.startsWith(prefix));

const removeNote = ({ volume }: Parts, name: string) => succeeded(volume.unlink(volume.control(name)), ["ENOENT"]);
