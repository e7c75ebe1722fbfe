import { numberOf } from "../../history/manifest/manifests.js";
import { HEADER_BYTES, keyIdOf, orderOf, volumeIdOf } from "../../history/packs/envelope.js";
import { BY_PATH } from "../../history/packs/key-order.js";
import { PACKS_DIRECTORY } from "../../history/packs/pack.js";
import { FOUND } from "../../storage/protocol/found.js";
import { inHistory } from "../../volume/store/history-root.js";
import { isUnreadable } from "../../volume/unreadable.js";
import type { Volume } from "../../volume/volume.js";
import { listed } from "./files.js";

const PACK = /(?:^|history\.packs\.)([0-9]{1,15}\.[0-9A-HJKMNP-TV-Z]{26}\.[0-9]+(?:\.[0-9]+\.[0-9]+)?)$/;

/** A file whose name is that of a pack. The same pack may exist in `history/packs/` and in the quarantine `found/`. */
export interface PackCopy {
  /** The name under which a manifest lists the pack. */
  readonly name: string;
  /** The path of the file, relative to `.safefile/`. */
  readonly file: string;
  readonly sizeBytes: number;
  /** `volumeId` and `keyId` come from the pack's header. Both are undefined if the header is damaged. */
  readonly volumeId: string | undefined;
  readonly keyId: number | undefined;
  readonly isInPathOrder: boolean;
}

export const isInPlace = ({ name, file }: PackCopy): boolean => file === `${PACKS_DIRECTORY}/${name}`;

/** The packs in `history/packs/` and `found/`, sorted by generation and then by size, both descending. */
export async function packFiles(volume: Volume): Promise<PackCopy[]> {
  const packCopies: PackCopy[] = [];
  for (const directory of [PACKS_DIRECTORY, inHistory(volume, FOUND)])
    for (const leaf of await listed(volume, directory)) {
      const [, name] = PACK.exec(leaf) ?? [];
      const file = `${directory}/${leaf}`;
      const stats = name ? await volume.stat(volume.control(file)) : undefined;
      if (!name || stats?.type !== "file") continue;
      const header = Buffer.from(await volume.readPiece(volume.control(file), HEADER_BYTES, 0).catch(asEmpty));
      const volumeId = volumeIdOf(header);
      const isInPathOrder = volumeId !== undefined && orderOf(header) === BY_PATH;
      packCopies.push({ name, file, sizeBytes: stats.sizeBytes, volumeId, keyId: keyIdOf(header), isInPathOrder });
    }
  return packCopies.sort(
    (left, right) => numberOf(right.name) - numberOf(left.name) || right.sizeBytes - left.sizeBytes,
  );
}

function asEmpty(error: unknown): Uint8Array {
  if (!isUnreadable(error)) throw error;
  return new Uint8Array();
}
