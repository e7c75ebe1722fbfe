/** Files that grow or change while a capture reads them, and revisions that bring only a time. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import type { FilePath } from "../../../services/model/paths/path.js";
import { scannerOf } from "../../../services/volume/scan/call-scanner.js";
import { policy, prune } from "../../history/kept.js";
import { type Core, type Tamper, World } from "../../support/core.js";
import { all, bytesOf, capture, headOf, plant, settle, statusOf } from "./fixture.js";

/** Only single calls can be watched. Each stat that bypasses the caches comes before or after a read. */
const between = (act: () => void) => ({
  config: { volumeKind: "network" as const, baseSettleMs: 0, reserveBytes: 2 * 1024 * 1024 },
  tamper: {
    statOpen(real, live, file) {
      act();
      return real.statOpen!(live, file);
    },
  } satisfies Tamper,
});

/** The revisions of a path, oldest first, with their marks. */
async function marksOf(core: Core, name: string): Promise<string[]> {
  const at = name as FilePath;
  const revisions = await all(core.revisions.back(at, await core.revisions.head(at)));
  return revisions
    .reverse()
    .map(
      ({ revision, content, isMinor }) =>
        `${revision}${content?.isUnsteady ? " unsteady" : ""}${isMinor ? " minor" : ""}`,
    );
}

for (const sizeBytes of [100, 1_500_000])
  test(`a file of ${sizeBytes} bytes that grows during each read is stored as it was at one moment`, async (t) => {
    const world = await World.start(t);
    const log = path.join(world.root, "log");
    plant(world.root, { log: randomBytes(sizeBytes) });
    const core = await world.core(between(() => fs.appendFileSync(log, "line\n")));
    for (const state of ["new", "changed", "changed"]) {
      const sizeBefore = fs.statSync(log).size;
      assert.deepEqual(await capture(core), [`${state} log`]);
      await core.history.compact();
      const stored = await bytesOf(core, "log");
      assert(stored.length >= sizeBefore && stored.equals(fs.readFileSync(log).subarray(0, stored.length)));
    }
    assert.deepEqual(await marksOf(core, "log"), ["1", "2", "3"]);
    assert((await core.history.sizes()).storedBytes < 1.5 * sizeBytes + 500_000, "the same bytes are stored again");
  });

for (const baseSettleMs of [0, 60_000])
  test(`a longer text that replaces the content before a read is stored whole, settling in ${baseSettleMs} ms`, async (t) => {
    const world = await World.start(t);
    plant(world.root, { state: "{}" });
    const longer = '{ "is": "longer" }';
    let isDone = false;
    const rewrite = (): void => {
      if (!isDone) fs.writeFileSync(path.join(world.root, "state"), longer);
      isDone = true;
    };
    const core = await world.core({
      config: { volumeKind: "network", baseSettleMs },
      tamper: {
        openRead(real, name) {
          if (name.at.endsWith("/state")) rewrite();
          return real.openRead(name);
        },
        openFollowed(real, live) {
          if (live.at.endsWith("/state")) rewrite();
          return real.openFollowed(live);
        },
      },
    });
    assert.deepEqual([await capture(core), isDone], [["new state"], true]);
    assert.deepEqual([String(await bytesOf(core, "state")), await marksOf(core, "state")], [longer, ["1"]]);
  });

const APPENDING = `
const fs = require("node:fs"), { workerData: file } = require("node:worker_threads");
for (let n = 0; n < 5e6; n++) fs.appendFileSync(file, "x");`;

test("the threads of a local volume read a file that grows, too", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  const log = path.join(world.root, "log");
  const sizeBytes = 8 * 1024 * 1024;
  plant(world.root, { log: Buffer.alloc(sizeBytes, "x") });
  const worker = new Worker(APPENDING, { eval: true, workerData: log });
  world.cleanup.defer(() => worker.terminate());
  while (fs.statSync(log).size === sizeBytes) await settle(world.root);
  const wanted = { path: "log" as FilePath, bytesMax: 2 * sizeBytes, digestAt: -1, sizeBytes, hasHistory: false };
  const [looked] = await scannerOf(core.volume).probe([wanted], 0n);
  assert(looked?.is === "entry" && Buffer.alloc(looked.stat.sizeBytes, "x").equals(looked.bytes!));
});

test("a file that keeps changing is stored with a mark, and displaces no steady revision", async (t) => {
  const world = await World.start(t);
  const file = path.join(world.root, "db");
  let isBusy = false;
  let writes = 0;
  const core = await world.core(
    between(() => {
      if (!isBusy) return;
      // It also grows, which must not pass for an append.
      fs.writeFileSync(file, String(++writes).padStart(8), { flag: "r+" });
      fs.appendFileSync(file, "x");
    }),
  );
  for (const text of ["steady 1", "steady 2", "steady 3"]) {
    plant(world.root, { db: text });
    await capture(core);
  }
  isBusy = true;
  for (let round = 0; round < 4; round++) assert.deepEqual(await capture(core), ["changed db"]);
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  await prune(core);
  assert.deepEqual(await marksOf(core, "db"), ["2", "3", "6 unsteady", "7 unsteady"]);

  // It comes to rest with the very bytes that were read.
  isBusy = false;
  fs.writeFileSync(file, await bytesOf(core, "db"));
  const [difference] = await all(core.captures.differences({ tree: "" }));
  assert(difference?.state === "changed" && difference.isUnsteady);
  assert.deepEqual([await capture(core), await statusOf(core)], [["changed db"], []]);
  await prune(core);
  assert.deepEqual(await marksOf(core, "db"), ["3", "7 unsteady", "8"]);
});

test("a new time or hard link gets one minor revision, which nothing counts as a change", async (t) => {
  const world = await World.start(t);
  const at = (name: string): string => path.join(world.root, name);
  const core = await world.core({ isUnwrapped: true });
  plant(world.root, { "busy/file": "1", "calm/file": "2" });
  await capture(core);
  fs.utimesSync(at("busy"), 1e9, 1e9);
  fs.utimesSync(at("busy/file"), 2e9, 2e9);
  fs.linkSync(at("calm/file"), at("second"));
  await settle(world.root);
  assert.deepEqual(await statusOf(core), ["new second"]);
  assert.deepEqual([await capture(core), await capture(core)], [["new second"], []]);
  fs.rmSync(at("second"));
  assert.deepEqual(await capture(core), ["deleted second"]);
  for (const name of ["busy", "busy/file", "calm/file"]) assert.deepEqual(await marksOf(core, name), ["1", "2 minor"]);
  assert.deepEqual(await marksOf(core, "calm"), ["1"]);
  assert.equal((await headOf(core, "busy")).mtimeNs, 10n ** 18n);
});
