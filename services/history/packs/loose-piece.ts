import { objectNameOf } from "../../storage/objects/store.js";
import { unless, type Volume } from "../../volume/volume.js";
import { PackDamagedError, type Piece } from "./pack.js";

/** Reads a piece that lies in an object, from its byte `at` on, as far as `into` has room. Returns how many bytes. */
export async function readLoose(volume: Volume, piece: Piece, at: number, into: Uint8Array): Promise<number> {
  const name = objectNameOf(piece.object ?? "");
  const wanted = into.subarray(0, piece.length - at);
  const read = async (): Promise<number> => {
    await using handle = await volume.openRead(volume.control(name));
    return await handle.read(wanted, piece.offset + at);
  };
  if ((await unless(["ENOENT"], read())) === wanted.length) return wanted.length;
  throw new PackDamagedError(piece.pack.name, 0, `a content that it has left in ${name} is missing or cut short`);
}
