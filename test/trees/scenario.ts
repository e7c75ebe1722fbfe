/** A deploy with every kind of change, for tests that stop it at each step. */
import assert from "node:assert/strict";
import { createCipheriv, hash } from "node:crypto";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import type { LargeChange, SubtreeIntent, TreeIntent } from "../../services/model/large-change.js";
import type { FilePath } from "../../services/model/paths/path.js";
import type { Engine } from "../../services/replica/wiring/engine.js";
import type { Volume } from "../../services/volume/volume.js";
import type { Submission } from "../../services/write/pipeline/submission.js";
import { toLink, toRemove, toWrite } from "../support/core.js";

/** How many files the deploy writes beside its special cases, and the size of each. */
export const FILES = Number(process.env.SAFEFILE_TEST_TREE_FILES ?? 2);
export const FILE_BYTES = Number(process.env.SAFEFILE_TEST_TREE_FILE_BYTES ?? 300);
export const REPLACED = Math.ceil(FILES / 3);
export const DELETED = Math.ceil(FILES / 10);
/** Of a larger tree, `checkWhole` compares every live file, and the history of about so many paths. */
export const SAMPLE_PATHS = 500;

/** By path: "-> target" for a link, and for a file the seed of its content. */
type State = Record<string, string>;
const ANY = { etag: undefined, ifRevision: undefined };

const ZEROS = Buffer.alloc(FILE_BYTES);

/** A key stream is the cheapest source of bytes that differ for each seed and do not compress. */
export const contentOf = (seed: string): Buffer =>
  createCipheriv("aes-128-ctr", hash("md5", seed, "buffer"), Buffer.alloc(16)).update(ZEROS);
const manyOf = (kind: string, count: number, version: string): State =>
  Object.fromEntries(
    Array.from({ length: count }, (_, at) => [`www/many/${at >> 7}/${kind}-${at}`, `${version} ${kind} ${at}`]),
  );

const OLD: State = {
  ...manyOf("replaced", REPLACED, "old"),
  ...manyOf("deleted", DELETED, "old"),
  "www/from/a": "moved",
  "www/to-file/in": "in",
  "www/to-directory": "file",
};
const WRITTEN: State = {
  ...manyOf("added", FILES - REPLACED, "new"),
  ...manyOf("replaced", REPLACED, "new"),
  "www/hot": "new",
  "www/new/deep/a": "new",
  "www/to-file": "new",
  "www/to-directory/in": "new",
};
const BEFORE: State = { ...OLD, "www/hot": "old" };
const AFTER: State = { ...WRITTEN, "www/to/a": "moved", "www/link": "-> hot" };

export function writing(files: State): Pick<LargeChange, "intents" | "read"> {
  const seeds = Object.values(files);
  const intents = Object.entries(files).map(([path, seed], at): TreeIntent => {
    const source = {
      from: "sent" as const,
      offset: at * FILE_BYTES,
      sizeBytes: FILE_BYTES,
      sha256: hash("sha256", contentOf(seed), "buffer"),
    };
    return { path: path as FilePath, kind: "WRITE", source, mode: undefined, precondition: ANY, replacesType: true };
  });
  return {
    intents,
    async *read({ offset, sizeBytes }) {
      for (const seed of seeds.slice(offset / FILE_BYTES, (offset + sizeBytes) / FILE_BYTES)) yield contentOf(seed);
    },
  };
}

export async function submit(
  engine: Engine,
  change: Pick<Submission, "intents" | "large" | "isRestore">,
  requestId: string,
) {
  const linkRights = { mayAdminister: () => true, mayReadAll: () => true, demandTree: () => undefined };
  const caller = {
    identity: "",
    priority: 0,
    labels: {},
    traceId: "",
    signal: new AbortController().signal,
    linkRights,
  };
  const { receipt } = await engine.submit({
    ...caller,
    ...change,
    requestId,
    asked: [requestId],
    validateOnly: false,
    lockWaitMs: 60_000,
  });
  if (receipt.unpublished) throw receipt.unpublished;
  return receipt;
}

export const writeOne = (engine: Engine, path: string, seed: string) =>
  submit(engine, { intents: [toWrite(path, contentOf(seed))] }, "");

export async function prepare(engine: Engine): Promise<void> {
  await submit(engine, { intents: [], large: writing(OLD) }, "");
  await writeOne(engine, "www/hot", "old");
}

export function deploy(engine: Engine) {
  const written = writing(WRITTEN);
  const others = [
    ...[...Object.keys(manyOf("deleted", DELETED, "")), "www/to-file/in"].map((path) => toRemove(path)),
    toLink("www/link", "hot"),
    { ...toRemove("www/to-directory"), kind: "MAKE_DIRECTORY", replacesType: true },
  ] as TreeIntent[];
  const move = {
    action: "move",
    path: "www/from",
    target: "www/to",
    overwrite: false,
    precondition: ANY,
    targetPrecondition: ANY,
  };
  const large = { ...written, intents: [...written.intents, ...others], wholes: [move as SubtreeIntent] };
  return submit(engine, { intents: [], large }, "deploy");
}

/** A file with its bytes, or a link with "-> target". */
type Found = readonly [path: string, shown: Uint8Array | string];

async function* liveOf(volume: Volume, directory: FilePath): AsyncGenerator<Found> {
  for (const { name, type } of await volume.listLive(directory)) {
    const path = `${directory}/${name}` as FilePath;
    await using live = await volume.locate(path);
    if (type === "directory") yield* liveOf(volume, path);
    else if (type === "file") yield [path, await volume.readPiece(live, FILE_BYTES + 1, 0)];
    else yield [path, `-> ${Buffer.from((await volume.readLink(live)) ?? [])}`];
  }
}

/** The same as another program sees it on a real volume, which is several times faster. */
function* plainOf(root: string, directory: string): Generator<Found> {
  for (const entry of readdirSync(`${root}/${directory}`, { withFileTypes: true })) {
    const path = `${directory}/${entry.name}`;
    if (entry.isDirectory()) yield* plainOf(root, path);
    else yield [path, entry.isFile() ? readFileSync(`${root}/${path}`) : `-> ${readlinkSync(`${root}/${path}`)}`];
  }
}

/** `root` is where a real volume is mounted. */
type Checked = Engine & { readonly root?: string };

/** The live files are those of `state`, and each is the newest revision of its path, whose bytes the store has. */
async function assertState(engine: Checked, state: State, samplePaths = Infinity): Promise<void> {
  const { root } = engine;
  const missing = new Set(Object.keys(state));
  for await (const [path, shown] of root ? plainOf(root, "www") : liveOf(engine.volume, "www" as FilePath)) {
    assert(missing.delete(path), `${path} belongs to the other tree`);
    const seed = state[path] ?? "";
    assert(typeof shown === "string" ? shown === seed : contentOf(seed).equals(shown), `${path} is not "${seed}"`);
  }
  assert.deepEqual([...missing].slice(0, 10), []);
  const paths = Object.keys({ ...BEFORE, ...AFTER }) as FilePath[];
  const stride = Math.max(1, Math.ceil(paths.length / samplePaths));
  for (const path of paths.filter((each, at) => at % stride === 0 || !each.startsWith("www/many/"))) {
    const { content, revision } = (await engine.revisions.head(path))?.change ?? {};
    assert.equal(content !== undefined, path in state, path);
    if (!content || content.link) continue;
    assert.equal((await engine.files.peek(path))?.revision, revision, path);
    const chunks: Uint8Array[] = [];
    for await (const chunk of engine.store.read(content)) chunks.push(chunk);
    assert(contentOf(state[path] ?? "").equals(Buffer.concat(chunks)), `the history of ${path} has other bytes`);
  }
}

/**
 * Checks a volume that has recovered: all or nothing, and all once it was answered. Returns whether it has committed.
 */
export async function checkWhole(engine: Checked, isAnswered: boolean): Promise<boolean> {
  await engine.large.resolveAbandoned(() => undefined);
  const top = await engine.volume.listLive("www" as FilePath);
  const hasCommitted = isAnswered || top.some(({ name }) => name === "link");
  await assertState(engine, hasCommitted ? AFTER : BEFORE, SAMPLE_PATHS);
  return hasCommitted;
}

/** The repeated request makes the change exactly once, later changes stay, and no claim is left. */
export async function checkRetry(
  engine: Checked,
  hasCommitted: boolean,
  meanwhile?: () => Promise<unknown>,
): Promise<void> {
  assert.equal((await deploy(engine)).replayed, hasCommitted);
  const later = { "www/hot": "later", "www/from/a": "later", "www/to-file": "later" };
  for (const [path, seed] of Object.entries(later)) await writeOne(engine, path, seed);
  await meanwhile?.();
  await engine.large.resolveAbandoned(() => undefined);
  await assertState(engine, { ...AFTER, ...later });
  assert.equal((await engine.revisions.head("www/hot" as FilePath))?.change.revision, 3);
  assert.deepEqual((await engine.archive.manifests.current()).manifest.claims, undefined);
}
