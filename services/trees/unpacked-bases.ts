import { hotAmong } from "../history/coordination/reservation.js";
import { WHOLE_BYTES_MAX } from "../history/packs/chunker.js";
import { batchesOf } from "../model/async/each.js";
import type { TreeIntent } from "../model/large-change.js";
import type { FilePath } from "../model/paths/path.js";
import { ignoreDamage } from "../storage/protocol/heads.js";
import type { TreeDependencies } from "./dependencies.js";

/** How many paths are hashed in one turn of the event loop. */
const HASHED_MAX = 5_000;

/**
 * Whether one of these delta bases has its newest revision only in a journal, as after a recent upload. A large
 * transaction writes packs, whose deltas can refer only to other packs.
 */
export async function hasUnpackedBase(
  { volume, archive, revisions }: TreeDependencies,
  bases: Iterable<FilePath>,
  signal: AbortSignal,
): Promise<boolean> {
  for await (const paths of batchesOf(bases, HASHED_MAX))
    for (const path of await hotAmong(volume, paths)) {
      signal.throwIfAborted();
      const head = await revisions.head(path).catch(ignoreDamage);
      if (!head || (head.change.content?.sizeBytes ?? 0) <= WHOLE_BYTES_MAX) continue;
      if (!archive.mayHave(head.record.operation)) return true;
    }
  return false;
}

/** The delta bases that the caller has named for its uploads. */
export function* namedBasesOf(intents: readonly TreeIntent[]): Generator<FilePath> {
  for (const { deltaBasePath, source } of intents)
    if (deltaBasePath && source?.from === "sent" && source.sizeBytes > WHOLE_BYTES_MAX) yield deltaBasePath;
}
