import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { MirrorFileMissingError, type MirrorStore } from "../../services/mirror/stores/store.js";
import { listOf } from "../history/packs/fixture.js";

export async function* chunksOf(bytes: Buffer, failure?: Error): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += 700_000) yield bytes.subarray(at, at + 700_000);
  if (failure) throw failure;
}

export const bytesIn = async (store: MirrorStore, key: string): Promise<Buffer> =>
  Buffer.concat(await listOf(store.get(key)));

/** What every store does. It must be empty. */
export async function assertStore(store: MirrorStore, largeBytes: number): Promise<void> {
  const listed = async (directory: string, afterKey?: string) =>
    (await listOf(store.list(directory, undefined, afterKey)))
      .map(({ key, sizeBytes }) => `${key} ${sizeBytes}`)
      .sort();
  assert.deepEqual(await listed("packs"), []);
  const large = randomBytes(largeBytes);
  const failure = new Error("the source is damaged");
  for (const bytes of [large, large.subarray(0, 10)])
    await assert.rejects(store.put("packs/never", chunksOf(bytes, failure)), failure);
  await assert.rejects(bytesIn(store, "packs/never"), MirrorFileMissingError);
  await store.put("packs/b", chunksOf(large));
  for (const key of ["packs/a", "packs/a", "packsandmore/c", "audit/x/1"])
    await store.put(key, chunksOf(Buffer.from(key)));
  assert((await bytesIn(store, "packs/b")).equals(large));
  assert.deepEqual(await listed("packs"), ["packs/a 7", `packs/b ${largeBytes}`]);
  assert.deepEqual(await listed("packs", "packs/a"), [`packs/b ${largeBytes}`]);
  assert.deepEqual(await listed("audit"), ["audit/x/1 9"]);
  const found = await store.stat("packs/b");
  const [entry] = await listOf(store.list("packs", undefined, "packs/a"));
  assert.deepEqual([found?.sizeBytes, found?.tag, await store.stat("packs/c")], [largeBytes, entry?.tag, undefined]);
  assert(found?.tag && found.storedMs && !found.isArchived);
  for (const key of ["packs/b", "packs/b", "audit/x/1"]) await store.remove(key);
  await store.removeDrafts(Date.now());
  assert.deepEqual([await listed("packs"), await listed("audit")], [["packs/a 7"], []]);
  await assert.rejects(store.put("packs/late", chunksOf(large), AbortSignal.abort(failure)), failure);
}
