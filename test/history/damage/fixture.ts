/** A volume on which a test writes, damages a file, and looks at what a new replica makes of it. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { after, before, type TestContext } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { ContentCorruptError } from "../../../services/storage/objects/store.js";
import { SMALL, stored } from "../../integrity/verify/store.js";
import { Cleanup } from "../../support/cleanup.js";
import { type Core, type CoreOptions, World } from "../../support/core.js";
import { startRedis } from "../../support/redis.js";
import { tempVolume } from "../../support/volume.js";
import { INLINE, read, textOf } from "../kept.js";

export const CONFIG = { ...SMALL, ...INLINE };

/** Call this once in a file. Its fixtures share one Redis. */
export function fixtures() {
  const shared = Cleanup.of({ after });
  let redis: World["redis"];
  before(async () => {
    redis = await startRedis({ cleanup: shared });
  });
  return async (t: TestContext, options: CoreOptions = {}) => {
    const cleanup = Cleanup.of(t);
    const world = new World(cleanup, await tempVolume(cleanup), redis);
    const start = (more: CoreOptions = {}) => world.core({ config: CONFIG, ...options, ...more });
    const writer = await start();
    await writer.replay.runIfNeeded();
    return { root: world.root, writer, start };
  };
}

export async function write(core: Core, path: string, revisions: readonly number[]): Promise<void> {
  for (const revision of revisions) await core.write(path, textOf(path, revision));
  await core.batons.kept.passAllOn();
  await core.announced();
}

/** Removes the index, as an empty Redis has none. The next core builds it. */
export async function loseIndex({ index }: Core): Promise<void> {
  assert(await index.claimRebuild("lost", 5000));
  await index.clear("lost");
  await index.renewRebuild("lost", 0);
}

/** Flips a bit in the record of a revision with an even number, which has its content in it. */
export function flipRecord(root: string, path: string, revision: number): void {
  const text = textOf(path, revision);
  const file = stored(root, "journal/*/*").find((each) => readFileSync(each).includes(text)) ?? assert.fail(text);
  const bytes = readFileSync(file);
  bytes[bytes.indexOf(text)]! ^= 1;
  writeFileSync(file, bytes);
}

/**
 * The log of a path, oldest first. "3" has the bytes that were written as revision 3, and "4=3" has those, too. "?3" is
 * listed as lost, "!3" has lost only its bytes, and "x3" is a delete.
 */
export async function logOf(core: Core, path: string): Promise<string> {
  const { revisions } = await core.revisions.page(path as FilePath, 0, 100);
  const shown: string[] = [];
  for (const { revision, kind, content } of revisions.reverse()) {
    if (kind === "LOST") await assert.rejects(core.revisions.find(path as FilePath, revision), /is lost/);
    const text = content && (await read(core, content).catch(ignoreCorrupt));
    const written = Number(text?.split(" ")[1]);
    if (text) assert.equal(text, textOf(path, written));
    const sign = kind === "LOST" ? "?" : !content ? "x" : text ? "" : "!";
    shown.push(`${sign}${revision}${text && written !== revision ? `=${written}` : ""}`);
  }
  return shown.join(" ");
}

function ignoreCorrupt(error: unknown): undefined {
  if (!(error instanceof ContentCorruptError)) throw error;
  return undefined;
}

export async function liveOf({ files }: Core, path: string): Promise<string> {
  const { handle, info } = await files.open(path as FilePath);
  await using open = handle;
  const bytes = Buffer.alloc(info.sizeBytes);
  await open.read(bytes, 0);
  return String(bytes);
}
