import { readdir, readFile } from "node:fs/promises";
import path from "node:path";
import { BlockKind } from "../../services/history/packs/block.js";
import { PACKS_DIRECTORY } from "../../services/history/packs/pack.js";
import { PackFile, refOf } from "../../services/history/packs/pack-file.js";
import { Packs } from "../../services/history/packs/packs.js";
import { PosixVolume } from "../../services/volume/posix.js";

/**
 * The places below `.safefile/` of a stopped volume that have `text` in a name, in their bytes, or in an unpacked block.
 * A place is a directory of the top, or `history/packs` with the kind of block.
 */
export async function placesWith(root: string, text: string): Promise<string[]> {
  const control = path.join(root, ".safefile");
  const volume = await PosixVolume.open(root, "local", () => undefined);
  using packs = new Packs(volume, {});
  const found = new Set<string>();
  try {
    for (const entry of await readdir(control, { recursive: true, withFileTypes: true })) {
      const name = path.relative(control, path.join(entry.parentPath, entry.name));
      const place = name.split("/", name.startsWith("history/") ? 2 : 1).join("/");
      if (name.includes(text)) found.add(place);
      if (!entry.isFile()) continue;
      if (path.dirname(name) === PACKS_DIRECTORY && !name.endsWith(".capture")) {
        const file = await PackFile.open(packs, await refOf(volume, entry.name));
        for (const block of file.blocks)
          if (Buffer.from(await file.read(block)).includes(text)) found.add(`${place} ${BlockKind[block.kind]}`);
      } else if ((await readFile(path.join(control, name))).includes(text)) found.add(place);
    }
  } finally {
    await volume.close();
  }
  return [...found].sort();
}
