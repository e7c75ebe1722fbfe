/** Packs that are encrypted with a key that this replica lacks. */
import { andMore } from "../../monitoring/incidents/incident.js";
import { unless } from "../../volume/volume.js";
import type { ListedPack, Manifest } from "../manifest/manifest.js";
import { HEADER_BYTES, keyIdOf } from "../packs/envelope.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";
import type { Packs } from "../packs/packs.js";

/** The replica lacks a key of the volume. It must not serve: it would hide revisions, and pack with another key (I19). */
export class PackKeyError extends Error {}

/** Reads only headers. A pack that is missing, or whose header is damaged, says nothing about keys. */
async function lockedPacks<Pack extends Pick<ListedPack, "name">>(
  { volume, keys }: Pick<Packs, "volume" | "keys">,
  { packs }: { readonly packs: readonly Pack[] },
): Promise<Pack[]> {
  const locked: Pack[] = [];
  for (const pack of packs) {
    const name = volume.control(`${PACKS_DIRECTORY}/${pack.name}`);
    const header = await unless(["ENOENT", "EIO"], volume.readPiece(name, HEADER_BYTES, 0));
    const id = header && keyIdOf(Buffer.from(header));
    if (id !== undefined && !keys.some((key) => key.id === id)) locked.push(pack);
  }
  return locked;
}

/** For each reader, the files of the last manifest that has passed. A file never changes its key. */
const unlocked = new WeakMap<object, ReadonlySet<string>>();

/** Throws PackKeyError unless the replica has the key of every pack and head table. */
export async function assertKeys(packs: Pick<Packs, "volume" | "keys">, manifest: Manifest): Promise<void> {
  const files = [...manifest.packs, ...(manifest.heads ?? [])];
  const locked = await lockedPacks(packs, { packs: files.filter(({ name }) => !unlocked.get(packs)?.has(name)) });
  if (locked.length === 0) return void unlocked.set(packs, new Set(files.map(({ name }) => name)));
  const why = packs.keys.length > 0 ? "a key that is not in packKeyFile" : "a key, and packKeyFile is not set";
  throw new PackKeyError(
    `The pack ${locked[0]?.name}${andMore(locked.length)} cannot be read: it is encrypted with ${why}. Give this replica a packKeyFile with all keys that the volume has used. Only if a key is gone for good, \`safefile-server repair DIR --give-up-keys\` gives up the revisions in its packs.`,
  );
}
