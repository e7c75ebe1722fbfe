import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdir } from "node:fs/promises";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { TreeStep } from "@safefile/client";
import { Cluster } from "../crash/cluster.js";
import { Cleanup } from "../support/cleanup.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import { manyIn, plant, shown, write } from "../trees/fixture.js";
import { GlusterFs } from "./glusterfs.js";
import { mountOnTwoHosts, newDirectory } from "./shared-volume.js";
import { placesOf } from "./stress.js";

const FILES = Number(process.env.SAFEFILE_TEST_TREE_FILES ?? 40);
const skip = spawnSync("which", ["glusterd"]).status !== 0 && "not installed: glusterd";

/** Replaces files, deletes a directory, makes one, moves one, and changes the type of a path. */
const stepsOf = (round: number): TreeStep[] => [
  ...Object.entries(manyIn("www/kept", FILES, `${round}-`)).map(([name, text]) => write(name, text)),
  { action: "remove", path: `www/only-${round - 1}`, recursive: true },
  write(`www/only-${round}/deep/file`, "file"),
  { action: "move", path: `www/moved-${round - 1}`, target: `www/moved-${round}` },
  ...(round % 2 === 1
    ? [{ action: "directory", path: "www/type", replaceType: true } as const, write("www/type/in", "in")]
    : [{ action: "remove", path: "www/type/in" } as const, write("www/type", "file", { replaceType: true })]),
];

const filesOf = (round: number): Record<string, string> => ({
  ...manyIn("www/kept", FILES, `${round}-`),
  [`www/only-${round}/deep/file`]: "file",
  [`www/moved-${round}/file`]: "moved",
  ...(round % 2 === 1 ? { "www/type/in": "in" } : { "www/type": "file" }),
});

test("I17: on GlusterFS, the other host ends the large transaction of a killed replica", {
  skip,
  timeout: 600_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const mounted = await mountOnTwoHosts(cleanup, GlusterFs.start);
  const roots = await newDirectory(mounted.volume);
  const cluster = await Cluster.start(cleanup, 2, { leaseMs: 5_000 }, placesOf(mounted, roots));
  await plant(roots[0], filesOf(0));
  giveToOrdinaryUser(`${roots[0]}/www`);
  const change = (at: number, round: number) =>
    cluster.clients[at]!.changeTree(stepsOf(round), { requestId: `round-${round}`, lockWaitMs: 120_000 });
  const assertRound = async (at: number, round: number) => {
    const found = Object.entries(await shown(roots[at]!, "www")).filter(([, text]) => text !== "/");
    assert.deepEqual(Object.fromEntries(found.map(([name, text]) => [`www/${name}`, text])), filesOf(round));
  };
  /** The directory `clear` is there while a transaction stages, and goes when its publication has begun. */
  const killAt = async (at: number, round: number, isPublishing: boolean) => {
    const trees = `${roots[at]}/.safefile/trees`;
    const earlier = await readdir(trees);
    let isOver = false;
    const call = change(at, round)
      .catch(() => undefined)
      .finally(() => {
        isOver = true;
      });
    for (; ; await sleep(2)) {
      assert(!isOver, "the transaction has ended before the kill");
      const own = (await readdir(trees)).find((name) => !earlier.includes(name));
      const names = own ? await readdir(`${trees}/${own}`).catch((): string[] => []) : [];
      if (names.includes("put") && names.includes("clear") !== isPublishing) break;
    }
    await cluster.running[at]?.replica.kill();
    await call;
  };

  for (const round of [1, 2]) {
    await change(round % 2, round);
    await assertRound(round % 2, round);
  }
  await killAt(0, 3, true);
  assert.equal((await change(1, 3)).result.replayed, true);
  await assertRound(1, 3);
  await cluster.add(0);
  await killAt(1, 4, false);
  await assertRound(0, 3);
  assert.equal((await change(0, 4)).result.replayed, false);
  await assertRound(0, 4);
  // No host has taken a file of the other for a change from outside.
  assert.equal((await cluster.clients[0]!.revisions("www/kept/0/0").next()).value?.revision, 5n);
  assert.deepEqual(await readdir(`${roots[0]}/.safefile/found`).catch(() => []), []);
});
