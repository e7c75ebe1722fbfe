/** When a single revision is purged, searches the later revisions of the same file for the purged bytes. */

import { type Items, mapped } from "../../model/async/sequences.js";
import type { RevisionId } from "../../model/delta.js";
import { contentAt } from "../../model/record.js";
import { giveWay } from "../../scheduler/waits.js";
import { ContentCorruptError } from "../../storage/objects/store.js";
import { isDamage } from "../../storage/protocol/heads.js";
import type { Spill } from "../../volume/spill/spill.js";
import type { HistoryDependencies } from "../dependencies.js";
import { changeIn } from "../packs/packed-change.js";
import { byRevision, type Named } from "./selection.js";

/** The longest search pattern. If the purged content is larger, only this many of its first bytes are searched for. */
const SEARCHED_BYTES_MAX = 64 * 1024;
/**
 * The shortest pattern that may match at any offset. A shorter one would often match by chance, so it counts only at
 * the start of a file.
 */
const ANYWHERE_BYTES_MIN = 8;
/** The most bytes that one search reads. There is a limit because the purge blocks compaction meanwhile. */
const READ_BYTES_MAX = 1024 ** 3;

type Parts = Pick<HistoryDependencies, "archive" | "store">;

export interface LaterHolders {
  readonly found: Items<Named>;
  /** How many later revisions were not searched, because of the limit or of damage. */
  readonly unsearched: number;
}

/**
 * Finds the later revisions of a file that contain the content of `purged`. It has to read their bytes: if an external
 * program has appended to the file, or a caller has rewritten it whole, no metadata links the revisions. So it must run
 * before `purged` is removed.
 */
export async function laterHoldersOf(
  parts: Parts,
  spill: Spill,
  purged: Named,
  all: Items<Named>,
): Promise<LaterHolders> {
  const larger = mapped(all, (each) =>
    each.revision > purged.revision && each.sizeBytes > purged.sizeBytes ? each : undefined,
  );
  using later = await spill.listOf<Named>(larger, byRevision);
  const wanted = later.length > 0 && (await beginningOf(parts, purged).catch(unlessDamaged));
  if (!wanted) return { found: [], unsearched: later.length };
  const budget = { leftBytes: READ_BYTES_MAX };
  const found = spill.list<Named>();
  let unsearched = 0;
  for await (const each of later) {
    const holds = await contains(chunksOf(parts, each), wanted, budget).catch(unlessDamaged);
    if (holds) await found.push(each);
    if (holds === undefined) unsearched += 1;
  }
  return { found, unsearched };
}

async function beginningOf(parts: Parts, id: RevisionId): Promise<Buffer | undefined> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of chunksOf(parts, id)) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length >= SEARCHED_BYTES_MAX) break;
  }
  return bytes.length > 0 ? bytes.subarray(0, SEARCHED_BYTES_MAX) : undefined;
}

/** Whether the stream contains `wanted`. Undefined if the read budget runs out first. */
async function contains(chunks: AsyncIterable<Uint8Array>, wanted: Buffer, budget: { leftBytes: number }) {
  if (budget.leftBytes <= 0) return undefined;
  let window = Buffer.alloc(0);
  for await (const chunk of chunks) {
    window = Buffer.concat([window.subarray(-wanted.length), chunk]);
    budget.leftBytes -= chunk.length;
    if (wanted.length < ANYWHERE_BYTES_MIN && window.length >= wanted.length) return window.indexOf(wanted) === 0;
    if (window.includes(wanted)) return true;
    if (budget.leftBytes <= 0) return undefined;
  }
  return false;
}

async function* chunksOf({ archive, store }: Parts, { path, revision }: RevisionId): AsyncGenerator<Uint8Array> {
  const record = await archive.at(path, revision);
  const content = record && contentAt(changeIn({ record }), revision);
  for await (const chunk of content ? store.read(content) : []) {
    await giveWay();
    yield chunk;
  }
}

function unlessDamaged(error: unknown): undefined {
  if (!isDamage(error) && !(error instanceof ContentCorruptError)) throw error;
  return undefined;
}
