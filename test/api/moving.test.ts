import assert from "node:assert/strict";
import { mkdir, rename, rm } from "node:fs/promises";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { DeleteFileRequestSchema, MoveFileRequestSchema } from "#gen/file_ops_service_pb.js";
import { NO_NAME } from "../../services/access/caller.js";
import { deleteFile } from "../../services/api/file-ops/delete-file.js";
import { moveFile } from "../../services/api/file-ops/move-file.js";
import type { CallContext } from "../../services/api/grpc/call.js";
import { ALL_RIGHTS } from "../../services/api/grpc/rights.js";
import type { Mutations, RequestedChange } from "../../services/api/mutations.js";
import type { FilePath } from "../../services/model/paths/path.js";
import type { Outcomes } from "../../services/read/query/outcomes.js";
import { Trees } from "../../services/read/query/tree.js";
import type { LargeTransactions } from "../../services/trees/large-transactions.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cleanup } from "../support/cleanup.js";
import { World } from "../support/core.js";
import { tempVolume } from "../support/volume.js";
import { submit, writing } from "../trees/scenario.js";

const ENTRIES_MAX = 10;
const limits = { lockWaitMs: 1_000, lockWaitMsMax: 1_000, writeBytesMax: 1_000, inlineBytesMax: 1_000 };
const context: CallContext = {
  caller: NO_NAME,
  rights: ALL_RIGHTS,
  signal: new AbortController().signal,
  traceId: "",
  spanId: "",
  facts: new Map(),
};
/** Thrown instead of running the pipeline, whose answer these tests do not need. */
class Asked extends Error {}

/**
 * Calls `moveFile` or `deleteFile` on a volume with a directory `d`. `interfere` runs as soon as the handler has looked
 * at the directory for the second time, when it holds the lease of the tree. Returns the request that the pipeline got.
 */
async function start(t: TestContext, interfere: (root: string) => Promise<void>) {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const volume = cleanup.closing(await PosixVolume.open(root, "local", assert.fail));
  await mkdir(path.join(root, "d/e"), { recursive: true });
  const asked: RequestedChange[] = [];
  let looks = 0;
  const peek = async (at: FilePath) => {
    const found = await volume.peek(at);
    if (at === "d" && ++looks === 2) await interfere(root);
    return found;
  };
  const finish = async (change: RequestedChange) => {
    asked.push(change);
    throw new Asked();
  };
  const mutations = {
    volumeName: "main",
    limits,
    files: { peek },
    inTrees: (_trees: unknown, _options: unknown, _context: unknown, work: (standing: undefined) => unknown) =>
      work(undefined),
    finish,
    runAbout: (_path: unknown, change: RequestedChange) => finish(change),
  };
  const parts = {
    mutations: mutations as unknown as Mutations,
    trees: new Trees(volume, ENTRIES_MAX),
    outcomes: {} as Outcomes,
    large: {} as LargeTransactions,
  };
  const ask = async (call: () => Promise<unknown>) => {
    await assert.rejects(async () => await call(), Asked);
    return asked.flatMap(({ intents }) => intents.map(({ path, kind }) => `${kind} ${path}`));
  };
  return { parts, ask };
}

const target = { volume: "main", path: "d" };

test("I5: a directory that disappears during its deletion is still submitted under the lease, where the outcome of an earlier call is found", async (t) => {
  const { parts, ask } = await start(t, (root) => rm(path.join(root, "d"), { recursive: true }));
  const request = create(DeleteFileRequestSchema, { ...target, recursive: true });
  const asked = await ask(() => deleteFile(parts)(request, context));
  assert.deepEqual(asked, ["DELETE d"]);
});

test("I5: a directory that another program moves away during its move is still submitted under the lease", async (t) => {
  const { parts, ask } = await start(t, (root) => rename(path.join(root, "d"), path.join(root, "t")));
  const request = create(MoveFileRequestSchema, { ...target, targetPath: "t" });
  const asked = await ask(() => moveFile(parts)(request, context));
  assert.deepEqual(asked, ["REMOVE_DIRECTORY d", "MAKE_DIRECTORY t"]);
});

test("a directory is deleted with everything in it", async (t) => {
  const { parts, ask } = await start(t, async () => undefined);
  const request = create(DeleteFileRequestSchema, { ...target, recursive: true });
  const asked = await ask(() => deleteFile(parts)(request, context));
  assert.deepEqual(asked, ["REMOVE_DIRECTORY d", "REMOVE_DIRECTORY d/e"]);
});

test("the move of 65 to 1,000 entries is a large transaction only while it need not wait for other replicas", async (t) => {
  const core = await (await World.start(t)).core();
  const files = Object.fromEntries(Array.from({ length: 64 }, (_, at) => [`d/${at}`, "cold"]));
  await submit(core, { intents: [], large: writing(files) }, "");
  const { parts } = await start(t, async () => undefined);
  const finish = (change: RequestedChange) =>
    Promise.reject(new Asked(change.large ? "large" : `${change.intents.length}`));
  const mutations = { ...parts.mutations, files: core.files, finish } as unknown as Mutations;
  const move = moveFile({ ...parts, mutations, trees: new Trees(core.volume, 1_000), large: core.large });
  const moving = (targetPath: string) => async () =>
    await move(create(MoveFileRequestSchema, { ...target, targetPath }), context);
  await core.write("used/0", "hot");
  await core.remove("used/0");
  await assert.rejects(moving("new"), { message: "large" });
  await assert.rejects(moving("used"), { message: "130" });
  await core.write("d/0", "hot");
  await assert.rejects(moving("new"), { message: "130" });
});
