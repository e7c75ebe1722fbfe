/** Kills and power cuts at each step of a deploy, on real file systems. test/trees/scenario.ts has its size. */
import assert from "node:assert/strict";
import { mkdir } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { type CoreOptions, startCore } from "../support/core.js";
import { type Redis, startRedis } from "../support/redis.js";
import { flush } from "../support/world.js";
import { counting } from "../trees/counting.js";
import { killAtEachStop } from "../trees/kills.js";
import { checkRetry, checkWhole, deploy, FILE_BYTES, FILES, prepare, SAMPLE_PATHS } from "../trees/scenario.js";
import { chosen, IS_EACH_CALL, type Stop, watchFor } from "../trees/stops.js";
import { type Cut, Disk, type FileSystem, whyNoDisk } from "./disk.js";

const FILE_SYSTEMS = (process.env.SAFEFILE_TEST_FILE_SYSTEMS ?? "ext4").split(",") as FileSystem[];
/** The old tree and the new one, each with its packs, and space to spare. */
const DISK_GIB = 1 + Math.floor((4 * FILES * (FILE_BYTES + 8192)) / 1024 ** 3);
const STOPS = chosen();
/** The retry of a large deploy costs more than all checks together. */
const IS_SMALL = FILES <= SAMPLE_PATHS;
const timeout = 36_000_000;

async function start(cleanup: Cleanup, fileSystem: FileSystem) {
  const disk = Disk.make(cleanup, fileSystem, DISK_GIB);
  const root = path.join(disk.live, "volume");
  await mkdir(root);
  return { disk, root, redis: await startRedis({ cleanup }) };
}

/**
 * Recovers a copy of the disk as a new replica does, with a Redis that has lost everything. Tells which tree it has.
 */
async function recover(cut: Cut, redis: Redis, options: CoreOptions, isRetried: boolean): Promise<string> {
  const cleanup = new Cleanup();
  try {
    await flush(redis);
    const root = path.join(cut.mount(cleanup), "volume");
    const core = { ...(await startCore(root, redis.url, options)), root };
    cleanup.defer(() => core.close());
    await core.replay.runIfNeeded();
    await core.survivor.poll();
    const hasCommitted = await checkWhole(core, false);
    if (isRetried) await checkRetry(core, hasCommitted);
    return hasCommitted ? "new" : "old";
  } finally {
    await cleanup.end();
  }
}

for (const fileSystem of FILE_SYSTEMS) {
  const options = { skip: whyNoDisk(fileSystem) ?? false, timeout };

  test(
    `I17: a kill at each step of a deploy leaves the old tree or the new one on ${fileSystem}`,
    options,
    async (t) => {
      const { disk, root, redis } = await start(Cleanup.of(t), fileSystem);
      const checkCopy = () => recover(disk.copy(), redis, {}, IS_SMALL);
      await killAtEachStop(redis, { roots: [root], volumeKind: "local", checkCopy }, STOPS, (line) =>
        t.diagnostic(line),
      );
    },
  );

  // One deploy serves all cuts: it waits at each step while its disk is copied.
  test(`I1/I17: so does a power cut on ${fileSystem}`, options, async (t) => {
    const { disk, root, redis } = await start(Cleanup.of(t), fileSystem);
    const cuts: { name: string; outcome?: Stop["outcome"]; cut: Cut }[] = [];
    const watched = STOPS.map((stop) => ({ stop, isStop: watchFor(stop) }));
    let isArmed = false;
    const tamper = counting((line) => {
      if (!isArmed) return;
      const stop = watched.filter(({ isStop }) => isStop(line))[0]?.stop;
      if (stop || IS_EACH_CALL) cuts.push({ name: line, ...stop, cut: disk.cut() });
    });
    const core = await startCore(root, redis.url, { tamper });
    try {
      await prepare(core);
      isArmed = true;
      await deploy(core);
      isArmed = false;
      cuts.push({ name: "answer", outcome: "new", cut: disk.cut() });
    } finally {
      await core.close();
    }
    for (const { name } of STOPS)
      assert(
        cuts.some((cut) => cut.name === name),
        `the step ${name} did not come`,
      );
    for (const { name, outcome = "unflushed", cut } of cuts) {
      const found = await recover(cut, redis, { bootId: "another" }, IS_SMALL || name === "answer");
      t.diagnostic(`cut at ${name}: ${found}`);
      if (outcome !== "unflushed") assert.equal(found, outcome, name);
    }
  });
}
