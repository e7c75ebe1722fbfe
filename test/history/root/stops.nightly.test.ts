import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { Cleanup } from "../../support/cleanup.js";
import { eventually } from "../../support/eventually.js";
import { tempVolume } from "../../support/volume.js";
import { packed, server, siteOf } from "./site.js";

/** The names in a new volume that is rebuilt with `flags`. */
async function rebuilt(cleanup: Cleanup, ...flags: string[]): Promise<string[]> {
  const volume = await tempVolume(cleanup);
  const { code, said } = await server("rebuild", volume, ...flags);
  assert.equal(code, 0, said);
  return fs.readdirSync(volume).filter((name) => name !== ".safefile");
}

test("I22: replicas that stop together, beside a dead one, leave all in the history root and the mirror", async (t) => {
  const cleanup = Cleanup.of(t);
  const { start, historyRoot } = await siteOf(cleanup);
  const config = { mirrorUrl: `file://${await tempVolume(cleanup)}`, mirrorMs: 3_600_000, heartbeatMs: 2_000 };
  const all = [await start({ config }), await start({ config }), await start({ config })];
  for (const [at, { client }] of all.entries()) {
    await client.write(`own-${at}`, "x");
    await client.write("shared", `${at}`);
  }
  await all.shift()!.replica.kill();
  await Promise.all(all.map(async ({ replica }) => assert.equal((await replica.stop()).code, 0, replica.logs())));
  const names = ["own-0", "own-1", "own-2", "shared"];
  assert.deepEqual(await rebuilt(cleanup, "--from", config.mirrorUrl), names);
  assert.deepEqual(await rebuilt(cleanup, "--history", historyRoot, "--in-place"), names);
});

test("I22: move-history packs the journal of a killed replica", async (t) => {
  const cleanup = Cleanup.of(t);
  const { start, move, historyRoot } = await siteOf(cleanup);
  const { client, replica } = await start({ config: { historyRoot: undefined } });
  await client.write("a", "x");
  await replica.kill();
  const { code, said } = await move();
  assert.equal(code, 0, said);
  assert.deepEqual(await rebuilt(cleanup, "--history", historyRoot, "--in-place"), ["a"]);
});

test("a history root that takes no writes shows in incidents, status and health, and a stop says what it leaves", async (t) => {
  const cleanup = Cleanup.of(t);
  const { start, historyRoot } = await siteOf(cleanup);
  const mirrorUrl = `file://${await tempVolume(cleanup)}`;
  const { client, replica, run } = await start({ config: { compactMs: 1_000, mirrorUrl, mirrorMs: 3_600_000 } });
  await client.write("a", "1");
  await packed(historyRoot);
  fs.mkdirSync(`${historyRoot}/incidents`, { recursive: true });
  const setMode = (mode: number): void => {
    for (const name of ["history/packs", "incidents"]) fs.chmodSync(`${historyRoot}/${name}`, mode);
  };
  cleanup.defer(() => setMode(0o700));
  const isOpen = async () =>
    (await Array.fromAsync(client.incidents({ unresolvedOnly: true }))).some(({ message }) =>
      /is behind/.test(message),
    );

  setMode(0o500);
  await client.write("a", "2");
  await eventually(async () => assert(await isOpen()));
  assert.match(await run("status --json"), /"safe":false.*the history root is behind/);
  await eventually(async () => assert.match(await run("health"), /is serving, but its history root/));
  setMode(0o700);
  await eventually(async () => assert(!(await isOpen())));
  await run("status --check-safe");

  setMode(0o500);
  await client.write("a", "3");
  assert.equal((await replica.stop()).code, 75);
  for (const copy of ["history root", "mirror"]) assert.match(replica.logs(), RegExp(`stopped while the ${copy} `));
});
