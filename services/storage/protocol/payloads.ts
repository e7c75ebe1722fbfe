/**
 * A payload is a file with the bytes of an append in place. On a local volume, each publisher writes to the log only
 * from a payload of its own (`Handle.writeFrom`), and is fenced when that file is truncated (I3).
 *
 * A publisher names its payload, then fences all others, then examines the log. Of two publishers, the later one thus
 * fences the earlier. So while a payload is whole, no other publisher has written since its maker examined the log.
 */
import { randomBytes } from "node:crypto";
import { ulid } from "ulid";
import { type Handle, succeeded, unless, type Volume } from "../../volume/volume.js";
import { writeLeaf } from "./names.js";

export interface Payload extends AsyncDisposable {
  readonly file: Handle;
  readonly leaf: string;
}

/** A name in `directory` for a file that is not complete yet. */
export const draftIn = (directory: string): string => `${directory}/c${ulid()}`;

async function createFilled(volume: Volume, name: string, bytes: Uint8Array, renamed?: string): Promise<Handle> {
  const file = await volume.create(volume.control(name));
  try {
    await file.write(bytes, 0);
    if (renamed) await volume.rename(volume.control(name), volume.control(renamed));
    return file;
  } catch (error) {
    await file[Symbol.asyncDispose]();
    await volume.unlink(volume.control(name)).catch(() => undefined);
    throw error;
  }
}

const toPayload = (file: Handle, leaf: string): Payload => ({
  file,
  leaf,
  [Symbol.asyncDispose]: () => file[Symbol.asyncDispose](),
});

/** Makes the first payload of an append, in its staged directory. */
export const stagePayload = async (volume: Volume, staged: string, bytes: Uint8Array): Promise<Payload> =>
  toPayload(await createFilled(volume, `${staged}/${writeLeaf(0)}`, bytes), writeLeaf(0));

/** Makes a further payload. It is filled under another name, because a write would undo a truncation. */
export async function addPayload(volume: Volume, directory: string, bytes: Uint8Array): Promise<Payload> {
  const leaf = writeLeaf(1 + randomBytes(6).readUIntBE(0, 6));
  return toPayload(await createFilled(volume, draftIn(directory), bytes, `${directory}/${leaf}`), leaf);
}

/** Fences and removes all payloads and drafts in `directory`, except `own`. */
export async function fencePayloads(volume: Volume, directory: string, own?: Payload): Promise<void> {
  for (const leaf of (await volume.list(volume.control(directory))) ?? []) {
    if (leaf === own?.leaf || !/^[wc]/.test(leaf)) continue;
    const name = volume.control(`${directory}/${leaf}`);
    // A draft is never truncated: it may be a second name of a new log.
    await using file = leaf.startsWith("w") ? await unless(["ENOENT"], volume.openWrite(name)) : undefined;
    await file?.truncate(0);
    await succeeded(volume.unlink(name), ["ENOENT"]);
  }
}
