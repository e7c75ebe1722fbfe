import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { BlockKind } from "../../../services/history/packs/block.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { scannerOf } from "../../../services/volume/scan/call-scanner.js";
import { retire } from "../../history/cold/fixture.js";
import { pretendReboot } from "../../storage/recovery/copy.js";
import { type Core, ioError, startCore, type Tamper, toWrite, World } from "../../support/core.js";
import { bytesOf, capture, historyOf, packsIn, plant, SCANNERS, statusOf } from "./fixture.js";

/** Calls `act` whenever a capture begins a pack, and counts the files that it reads. */
function atPack(act: () => Promise<unknown>): Tamper & { readonly reads: string[] } {
  const reads: string[] = [];
  return {
    reads,
    isBare: (real, name) => real.isBare!(name).finally(() => reads.push(path.basename(name.at))),
    createWith: async (real, name, ...rest) => {
      if (name.at.endsWith(".capture")) await act();
      await real.createWith(name, ...rest);
    },
  };
}

async function packedBytes({ history }: Core): Promise<Buffer> {
  const blocks: Buffer[] = [];
  for (const pack of (await history.manifests.current()).manifest.packs) {
    const file = await history.packs.file(pack);
    for (const block of file.blocksOf(BlockKind.contents)) blocks.push(await file.read(block));
  }
  return Buffer.concat(blocks);
}

test("writers that spoil every offer do not starve a capture, and its packs keep no byte of their paths", async (t) => {
  const world = await World.start(t);
  const names = Array.from({ length: 200 }, (_, at) => `d/${String(at).padStart(3, "0")}`);
  plant(world.root, Object.fromEntries(names.map((name) => [name, `outside ${name};`])));
  const packKeys = [{ id: 1, secret: randomBytes(32) }];
  const writer = await world.core({ packKeys });
  const written: string[] = [];
  const tamper = atPack(() => writer.write(names[written.push(names[written.length]!) - 1]!, "own"));
  const core = await world.core({ tamper, packKeys });
  await capture(core);
  assert(written.length >= 4, "the writer has spoilt several attempts");
  assert.deepEqual(await statusOf(core), []);
  const bytes = await packedBytes(core);
  for (const name of names) {
    const isWritten = written.includes(name);
    assert.deepEqual(await historyOf(core, name), [`EXTERNAL outside ${name};`, ...(isWritten ? ["WRITE own"] : [])]);
    if (written.indexOf(name) === 0) assert(!bytes.includes(name), "the writer has kept that revision in its journal");
  }
  assert.equal(tamper.reads.filter((name) => name === "199").length, 1, "no attempt reads the files again");
  await retire(core, writer);
  assert.deepEqual([core.logged, writer.logged], [[], []]);
});

test("a path that gets a baton while a capture writes its pack gets no second revision of that number", async (t) => {
  const world = await World.start(t);
  plant(world.root, { file: "outside" });
  const writer = await world.core();
  let written: Promise<unknown> | undefined;
  const core = await world.core({ tamper: atPack(() => (written ??= writer.write("file", "own"))) });
  assert.deepEqual([await capture(core), packsIn(world.root)], [[], []], "the capture has stored a hot path");
  assert.deepEqual(await historyOf(core, "file"), ["EXTERNAL outside", "WRITE own"]);
});

test("a large file that is replaced after each copy is named, and does not pass for captured", async (t) => {
  const world = await World.start(t);
  const replace = (): void => {
    plant(world.root, { next: Buffer.alloc(1_200_000) });
    fs.renameSync(path.join(world.root, "next"), path.join(world.root, "large"));
  };
  replace();
  let isReplacing = true;
  const core = await world.core({
    config: { reserveBytes: 2 * 1024 * 1024 },
    tamper: { syncAll: (real) => real.syncAll().then(() => (isReplacing ? replace() : undefined)) },
  });
  assert.deepEqual(await capture(core, "large"), ["changing large"]);
  isReplacing = false;
  assert.deepEqual(await capture(core, "large"), ["new large"]);
});

for (const [what, change, last] of [
  ["write", (core: Core) => core.changeAll([toWrite("file", "new"), toWrite("other", "new")]), "WRITE new"],
  ["delete", (core: Core) => core.remove("file"), "DELETE"],
] as const)
  test(`I3: the file from before a ${what} that is not published yet does not become its successor`, async (t) => {
    const world = await World.start(t);
    let isFailing = false;
    const rename: Tamper["rename"] = (real, from, to) =>
      isFailing && [from.at, to.at].some((at) => /committed\/.+\//.test(at))
        ? Promise.reject(ioError("ENOSPC"))
        : real.rename(from, to);
    const writer = await world.core({ tamper: { rename } });
    // The volume has free space again between the read and the batons.
    const syncAll: Tamper["syncAll"] = (real) => {
      isFailing = false;
      return real.syncAll();
    };
    const core = await world.core({ tamper: { rename, syncAll } });
    await writer.write("file", "old");
    await capture(core);
    isFailing = true;
    assert((await change(writer)).unpublished);
    assert.deepEqual(await capture(core, "file"), []);
    assert.deepEqual([isFailing, await historyOf(core, "file")], [false, ["WRITE old", last]]);
  });

test("a file that another program keeps appending to is captured as it was when it was read", async (t) => {
  const world = await World.start(t);
  const append = (): void => fs.appendFileSync(path.join(world.root, "log"), "+");
  const core = await world.core({ tamper: { syncAll: (real) => real.syncAll().then(append) } });
  await core.write("log", "own");
  append();
  assert.deepEqual(await capture(core, "log"), ["changed log"]);
  assert.match((await historyOf(core, "log")).join(), /^WRITE own,EXTERNAL own\++$/);
});

test("a replica that has not seen the pack of a capture finds its records", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  const other = await world.core();
  plant(world.root, { file: "1" });
  await capture(core);
  await core.write("file", "2");
  assert.deepEqual([await historyOf(other, "file"), other.logged], [["EXTERNAL 1", "WRITE 2"], []]);
});

test("a file of the service that is purged while a capture holds its bytes does not come back", async (t) => {
  const world = await World.start(t);
  const other = await world.core();
  let isDone = false;
  plant(world.root, { "d/secret": "secret" });
  const core = await world.core({
    tamper: atPack(async () => {
      if (isDone) return;
      isDone = true;
      await other.remove("d/secret");
      const purging = other.history.purge({
        path: "d/secret" as FilePath,
        revision: 0,
        isRecursive: false,
        dryRun: false,
      });
      using _noting = setInterval(() => core.history.barrier.note(), 20);
      await purging;
    }),
  });
  await capture(core);
  assert.deepEqual(await historyOf(core, "d/secret"), []);
  assert(!(await packedBytes(core)).includes("secret"));
});

test("a replay does not publish a captured revision", async (t) => {
  const world = await World.start(t);
  const first = await startCore(world.root, world.redis.url, {});
  for (const name of ["changed", "deleted"]) await first.write(name, "own");
  plant(world.root, { changed: "captured" });
  fs.rmSync(path.join(world.root, "deleted"));
  assert.deepEqual(await capture(first), ["changed changed", "deleted deleted"]);
  plant(world.root, { changed: "later", deleted: "later" });
  await first.close();
  await pretendReboot(world.root);
  const core = await world.core();
  assert.deepEqual(await core.replay.runIfNeeded(), { paths: 2, republished: 0, leftOut: 0 });
  assert.deepEqual(await statusOf(core), ["changed changed", "new deleted"]);
  assert.deepEqual(await historyOf(core, "changed"), ["WRITE own", "EXTERNAL captured"]);
});

test("watchers hear of few captured changes one by one, of many by a gap, and of those of a failed capture", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  let position = (await core.index.changes.end())!;
  const heard = async (): Promise<string[]> => {
    const lines: string[] = [];
    for (let page = await core.index.changes.after(position, 100); page!.position.sequence > position.sequence; ) {
      lines.push(...(page!.missed ? ["gap"] : []), ...page!.hints.map(({ path, revision }) => `${path} ${revision}`));
      position = page!.position;
      page = await core.index.changes.after(position, 100);
    }
    return lines;
  };
  plant(world.root, { few: "1" });
  await capture(core);
  plant(world.root, Object.fromEntries(Array.from({ length: 1001 }, (_, at) => [`many/${at}`, ""])));
  await capture(core);
  plant(world.root, { few: "2" });
  await capture(core);
  assert.deepEqual(await heard(), ["few 1", "gap", "few 2"]);
  plant(world.root, { few: "3" });
  t.mock.method(core.index, "apply", () => Promise.reject(new Error("Redis is away")), { times: 1 });
  await assert.rejects(capture(core));
  assert.deepEqual([await heard(), await core.index.pendingNotifications.all()], [["gap"], []]);
  await core.rebuild.run();
  await core.write("few", "4");
  assert.deepEqual(await historyOf(core, "few"), ["EXTERNAL 1", "EXTERNAL 2", "EXTERNAL 3", "WRITE 4"]);
  assert.equal((await core.index.paths("many/", "", 2000)).length, 1001);
  assert.deepEqual(
    packsIn(world.root).filter((name) => name.startsWith("draft")),
    [],
  );
});

/** Overwrites a file in place, each time by one call and with one letter. It pauses now and then, for `stop[1]` ms. */
const OVERWRITING = `
const fs = require("node:fs"), { workerData: { file, stop } } = require("node:worker_threads");
const fd = fs.openSync(file, "r+"), bytes = Buffer.alloc(fs.fstatSync(fd).size);
for (let n = 0; Atomics.wait(stop, 0, 0, n % 8 ? 0 : Atomics.load(stop, 1)) === "timed-out"; n++)
  fs.writeSync(fd, bytes.fill(n % 251), 0, bytes.length, 0);`;

for (const [how, options] of SCANNERS)
  test(`no read ${how} is torn, though a program keeps writing into the file`, async (t) => {
    const world = await World.start(t);
    const core = await world.core(options);
    const sizeBytes = 1024 * 1024;
    plant(world.root, { file: Buffer.alloc(sizeBytes) });
    const stop = new Int32Array(new SharedArrayBuffer(8));
    const worker = new Worker(OVERWRITING, { eval: true, workerData: { file: path.join(world.root, "file"), stop } });
    world.cleanup.defer(() => worker.terminate());
    const scanner = scannerOf(core.volume);
    const wanted = { path: "file" as FilePath, bytesMax: sizeBytes, digestAt: -1, sizeBytes, hasHistory: false };
    const letters = new Set<number>();
    while (letters.size < 15) {
      const [looked] = await scanner.probe([wanted], BigInt(Date.now() - 100) * 1_000_000n);
      // On a busy machine a read needs longer pauses.
      stop[1] = looked?.is === "changing" ? Math.ceil(1.2 * stop[1]! + 1) : stop[1]! >> 1;
      if (looked?.is === "changing") continue;
      assert(looked?.is === "entry" && looked.bytes);
      assert(Buffer.alloc(sizeBytes, looked.bytes[0]).equals(looked.bytes), "the read is torn");
      letters.add(looked.bytes[0]!);
    }
    await worker.terminate();
    await capture(core);
    assert((await bytesOf(core, "file")).equals(fs.readFileSync(path.join(world.root, "file"))));
  });
