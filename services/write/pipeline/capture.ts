import { createHash } from "node:crypto";
import { VolumeFullError } from "../../errors/index.js";
import { type Content, sameSpecialBits, specialBitsIn } from "../../model/content.js";
import { allOf } from "../../model/each.js";
import { linkContent } from "../../model/link.js";
import type { OperationId } from "../../model/operation.js";
import { digestOf, type Store } from "../../storage/objects/store.js";
import { isSpending } from "../../volume/spending.js";
import { type LiveName, type Stat, unless, type Volume } from "../../volume/volume.js";

const ATTEMPTS_MAX = 3;

const unchanged = (before: Stat, after: Stat | undefined): boolean =>
  after !== undefined &&
  before.inode === after.inode &&
  before.sizeBytes === after.sizeBytes &&
  before.mtimeNs === after.mtimeNs &&
  before.ctimeNs === after.ctimeNs;

/** A file or link that another program put at a path, as the store has it. */
export interface Captured {
  readonly content: Content;
  readonly mtimeNs: bigint;
}

/**
 * Copies what another program put at `live` into the store, and returns it; undefined when it is gone. A file that
 * changes while it is read is read again, up to ATTEMPTS_MAX times. The digest always belongs to the kept bytes.
 */
export async function capture(
  volume: Volume,
  store: Store,
  live: LiveName,
  options: { operation: OperationId; part: number; paths: number; inlineBytesMax: number },
): Promise<Captured | undefined> {
  for (let attempt = 1; ; attempt++) {
    const before = await volume.stat(live);
    if (!before) return undefined;
    if (before.type === "symlink") {
      const target = await volume.readLink(live);
      if (target) return { content: linkContent(target, before.owner), mtimeNs: before.mtimeNs };
      if (attempt < ATTEMPTS_MAX) continue;
    }
    // Only deletes may use the reserve. Through a second name, another program could change the revision.
    if (isSpending() && before.sizeBytes > options.inlineBytesMax && before.links === 1) {
      const adopted = await adopt(volume, store, live, before, options);
      if (adopted) return adopted;
    }
    const content = await keep(volume, store, live, before, { ...options, attempt });
    // The special bits belong to these bytes only if the file was the same throughout.
    if (unchanged(before, await volume.stat(live)))
      return { content: { ...content, ...specialBitsIn(before) }, mtimeNs: before.mtimeNs };
    if (attempt >= ATTEMPTS_MAX) return { content, mtimeNs: before.mtimeNs };
    if ("object" in content.body) await store.remove(content.body.object);
  }
}

async function keep(
  volume: Volume,
  store: Store,
  live: LiveName,
  before: Stat,
  options: { operation: OperationId; part: number; paths: number; inlineBytesMax: number; attempt: number },
): Promise<Content> {
  const { mode, owner } = before;
  const [xattrs, acl] = await allOf([volume.xattrs(live), volume.acl(live)]);
  const attributes = { mode, owner, xattrs, acl };
  if (before.sizeBytes <= options.inlineBytesMax) {
    const bytes = await volume.readPiece(live, options.inlineBytesMax + 1, 0);
    if (bytes.length <= options.inlineBytesMax) {
      const sha256 = createHash("sha256").update(bytes).digest();
      return { sha256, sizeBytes: bytes.length, ...attributes, body: { inline: Buffer.from(bytes) } };
    }
  }
  const object = await store.put(options.operation, `${options.part}x${options.attempt}`, live);
  await using kept = await store.open(object);
  const { sizeBytes } = await kept.stat();
  const [sha256, sums] = await allOf([digestOf(kept, sizeBytes), store.sumsOf(kept, sizeBytes, options.paths)]);
  return { sha256, sizeBytes, ...attributes, body: { object, ...sums } };
}

/**
 * Keeps a file that a delete on a full volume removes: it becomes the object itself, since no copy fits (I4, I20).
 * Undefined when the kernel refuses the link, as it does for another user's file that the service may not write.
 */
async function adopt(
  volume: Volume,
  store: Store,
  live: LiveName,
  before: Stat,
  { operation, part }: { operation: OperationId; part: number },
): Promise<Captured | undefined> {
  const { mode, owner, sizeBytes, mtimeNs } = before;
  const [xattrs, acl] = await allOf([volume.xattrs(live), volume.acl(live)]);
  const object = await unless(["EPERM"], store.adopt(operation, `${part}x0`, live));
  if (!object) return undefined;
  try {
    await using kept = await store.open(object);
    const sha256 = await digestOf(kept, sizeBytes);
    const after = await kept.stat();
    // The link has changed its change time.
    if (!unchanged({ ...before, ctimeNs: after.ctimeNs }, after)) {
      const what = "The volume has no room for a copy of this file, and another program is writing to it.";
      throw new VolumeFullError(undefined, what, {}, "stop that program or make room, then try again");
    }
    const special = sameSpecialBits(before, after) ? specialBitsIn(before) : undefined;
    return { content: { sha256, sizeBytes, mode, ...special, owner, xattrs, acl, body: { object } }, mtimeNs };
  } catch (error) {
    await store.remove(object);
    throw error;
  }
}
