import { firstOfEach } from "../../model/async/first-of-each.js";
import { asHint } from "../../model/async/hint.js";
import { extendedBytesOf } from "../../model/attributes/file-metadata.js";
import { memoized } from "../../model/memoized.js";
import type { OperationId } from "../../model/operation.js";
import type { PathChange } from "../../model/record.js";
import type { ChangeKey } from "../../storage/journal/packed.js";
import { type ListedPack, type Manifest, spanning } from "../manifest/manifest.js";
import type { Manifests } from "../manifest/manifests.js";
import type { WantedChange } from "../packs/change-search.js";
import type { PackedChange } from "../packs/pack.js";
import { changeIn, recordOf } from "../packs/packed-change.js";
import type { Packs } from "../packs/packs.js";
import type { StoredChange } from "../packs/stored-change.js";

/**
 * The size of a "window": the batch of records that a tree walk reads and holds at once. Decoded, they take about 2 MiB
 * (I14).
 */
export const WINDOW = 1024;
/** The most bytes of extended attributes in one window. They can make a record a hundred times its usual size. */
const ATTRIBUTES_BYTES_MAX = 1024 * 1024;
const PACKS_PARALLEL = 4;

/** A packed change with the location of its bytes. */
export type WindowChange = ReturnType<typeof windowChangeOf>;

export function windowChangeOf(packed: PackedChange) {
  const record = recordOf(packed);
  return { record, change: changeIn({ record }), body: packed.body, generation: packed.generation };
}

/**
 * Reads up to `WINDOW` packed changes, block by block, whatever the order of the pack. It bypasses the cache of records.
 *
 * A result is undefined if the change is not packed, is unreadable, or comes after ATTRIBUTES_BYTES_MAX was reached.
 * The caller then looks that change up by itself, which reports any error (I18).
 */
export async function readWindow(
  { packs, manifests }: { readonly packs: Packs; readonly manifests: Manifests },
  keys: readonly (ChangeKey | undefined)[],
): Promise<(WindowChange | undefined)[]> {
  let sizeBytes = 0;
  const take = (stored: StoredChange): WindowChange | null => {
    // Null ends the search for this change.
    if (sizeBytes >= ATTRIBUTES_BYTES_MAX) return null;
    const found = windowChangeOf(stored.decode());
    sizeBytes += attributeBytesOf(found.change);
    return found;
  };
  return (await findChanges(packs, manifests.known.manifest, keys, take)).map((found) => found ?? undefined);
}

/**
 * Searches the packs for a batch of changes, and returns what `take` makes of each. A result is undefined if the change
 * is not packed or is unreadable.
 */
export function findChanges<Taken>(
  packs: Packs,
  manifest: Manifest,
  keys: readonly (ChangeKey | undefined)[],
  take: (stored: StoredChange, key: WantedChange) => Taken,
): Promise<(Taken | undefined)[]> {
  const filterOf = memoized((operation: OperationId) => asHint(() => spanning(operation)));
  const packsOf = (key: ChangeKey | undefined): readonly ListedPack[] => {
    const filter = key && filterOf(key.operation);
    return filter ? packs.hints.likeliest(manifest.packs, key.path, filter) : [];
  };
  return firstOfEach(keys, packsOf, PACKS_PARALLEL, (pack, some) => packs.findAll(pack, some as ChangeKey[], take));
}

function attributeBytesOf({ content, external, directoryRights }: PathChange): number {
  const found = external?.deleted === false ? external.content : undefined;
  return extendedBytesOf(content) + extendedBytesOf(found) + extendedBytesOf(directoryRights);
}
