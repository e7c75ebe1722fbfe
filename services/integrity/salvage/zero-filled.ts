import { readWhole } from "../../volume/network/stale-names.js";
import { isUnreadable } from "../../volume/unreadable.js";
import type { Handle, Name, Volume } from "../../volume/volume.js";
import type { BadBlocks } from "./bad-blocks.js";
import { salvageableNameOf } from "./store-files.js";

/**
 * A view of the volume in which the bad blocks of the store read as zeros, as they will after `salvage`. So the code
 * for wrong bytes finds out what they cost, also in a dry run. Only verification and repair may read through it.
 */
export function zeroFilled(badBlocks: BadBlocks, real: Volume = badBlocks.volume): Volume {
  const opening = (call: "openRead" | "openFollowed") => async (file: Name) => {
    const name = salvageableNameOf(badBlocks.volume, file);
    if (!name) return await real[call](file);
    const handle = await badBlocks.retried(name, () => real[call](file));
    const own: Partial<Handle> = {
      read: (into, position) => badBlocks.read(name, handle, into, position),
      stat: () => badBlocks.retried(name, () => handle.stat()),
      [Symbol.asyncDispose]: () => handle[Symbol.asyncDispose](),
    };
    return Object.assign(Object.create(handle) as Handle, own);
  };
  const { roots } = real;
  const own: Partial<Volume> = {
    openRead: opening("openRead"),
    openFollowed: opening("openFollowed"),
    readPiece: (file, sizeBytes, position) =>
      real.readPiece(file, sizeBytes, position).catch(async (error: unknown) => {
        if (!isUnreadable(error)) throw error;
        await using handle = await view.openFollowed(file);
        const bytes = Buffer.alloc(sizeBytes);
        return bytes.subarray(0, await handle.read(bytes, position));
      }),
    readSmall: (file) =>
      real.readSmall(file).catch(async (error: unknown) => {
        if (!isUnreadable(error)) throw error;
        return (await readWhole(view, file))?.toString();
      }),
    ...(roots && {
      roots: { ...roots, tree: zeroFilled(badBlocks, roots.tree), history: zeroFilled(badBlocks, roots.history) },
    }),
  };
  const view: Volume = Object.assign(Object.create(real), own);
  return view;
}
