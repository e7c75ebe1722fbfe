import { eachOf } from "../../model/async/each.js";
import { byText } from "../../model/async/event-loop.js";
import { extendedBytesOf } from "../../model/attributes/file-metadata.js";
import type { RevisionId } from "../../model/delta.js";
import { pathHash } from "../../model/paths/path.js";
import type { PathChange } from "../../model/record.js";
import type { Archive } from "./archive.js";

/**
 * The size of a "window": the batch of records that a tree walk reads and holds at once. Decoded, they take about 2 MiB
 * (I14).
 */
export const WINDOW = 1024;
/** The most bytes of extended attributes in one window. They can make a record a hundred times its usual size. */
const ATTRIBUTES_BYTES_MAX = 1024 * 1024;
/** How many records are read concurrently. On a network volume, each uncached block costs a round trip. */
const PARALLEL = 8;

export type WindowChange = Omit<NonNullable<Awaited<ReturnType<Archive["changeAt"]>>>, "body">;

/**
 * Reads the packed changes of up to `WINDOW` revisions. The lookups are made in the order of the path hashes, so that
 * packs in that order are read sequentially. This does not hurt packs that are sorted by path, since the blocks for one
 * window fit into the cache.
 *
 * A result is undefined if the change is not packed, is unreadable, or comes after ATTRIBUTES_BYTES_MAX was reached.
 * The caller then looks that change up by itself, which reports any error (I18).
 */
export async function readWindow(
  archive: Pick<Archive, "changeAt">,
  ids: readonly (RevisionId | undefined)[],
): Promise<(WindowChange | undefined)[]> {
  const changes: (WindowChange | undefined)[] = ids.map(() => undefined);
  const wanted = ids.flatMap((id, at) => (id ? { id, at, hash: pathHash(id.path) } : []));
  wanted.sort((left, right) => byText(left.hash, right.hash));
  let sizeBytes = 0;
  await eachOf(wanted, PARALLEL, async ({ id, at }) => {
    const found = sizeBytes < ATTRIBUTES_BYTES_MAX && (await archive.changeAt(id).catch(() => undefined));
    if (!found) return;
    const { record, change, generation } = found;
    changes[at] = { record, change, generation };
    sizeBytes += attributeBytesOf(change);
  });
  return changes;
}

function attributeBytesOf({ content, external, directoryRights }: PathChange): number {
  const found = external?.deleted === false ? external.content : undefined;
  return extendedBytesOf(content) + extendedBytesOf(found) + extendedBytesOf(directoryRights);
}
