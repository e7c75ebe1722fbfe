import type { FilePath } from "../../model/path.js";
import type { OperationRecord } from "../../model/record.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import type { Manifest } from "../manifest.js";
import { entryOf, laterOf } from "./entry.js";
import type { HeadTables } from "./head-tables.js";

/** The entries of the paths of which a compaction packs these changes. None goes backwards. */
export async function headsAfter(
  tables: HeadTables,
  manifest: Manifest,
  paths: ReadonlyMap<FilePath, readonly { readonly record: OperationRecord }[]>,
): Promise<HeadEntry[]> {
  const heads: HeadEntry[] = [];
  for (const path of [...paths.keys()].sort()) {
    let head = await tables.find(manifest, path);
    for (const { record } of paths.get(path)!) head = laterOf(head, entryOf(record));
    heads.push(head!);
  }
  return heads;
}
