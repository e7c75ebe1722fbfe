import type { RevisionId } from "../../model/delta.js";
import { eachOf } from "../../model/each.js";
import { byText } from "../../model/event-loop.js";
import { extendedBytesOf } from "../../model/file-metadata.js";
import { pathHash } from "../../model/path.js";
import type { PathChange } from "../../model/record.js";
import type { Archive } from "./archive.js";

/** How many records a pass over a tree holds at once. Decoded, they take about 2 MiB (I14). */
export const WINDOW = 1024;
/** Extended attributes can make a record a hundred times as large. */
const ATTRIBUTES_BYTES_MAX = 1024 * 1024;
/** On a network volume, each block that is not cached is a round trip. */
const PARALLEL = 8;

export type WindowChange = Omit<NonNullable<Awaited<ReturnType<Archive["changeAt"]>>>, "body">;

/**
 * Reads the packed changes of up to `WINDOW` revisions, sorted by path hash to suit packs in hash order. For packs in
 * path order, one window's blocks fit the cache anyway. A result is undefined if the change is unpacked, unreadable or
 * over the memory budget. The caller then looks it up singly, which reports any error (I18).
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
