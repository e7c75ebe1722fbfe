import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { repairVolume } from "../../../services/replica/offline/repair-volume.js";
import { Cleanup } from "../../support/cleanup.js";
import { startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";
import { stored } from "../verify/store.js";
import { assertWhole, fill, remove, STACK, server, start, textOf } from "./repairs.js";
import { Site, storeOf } from "./site.js";

test("I21: each refused start names the repair, which may be killed and repeated", async (t) => {
  const { cleanup, root, url, site } = await start(t);
  await fill(site);
  const format = readFileSync(`${root}/.safefile/format`, "utf8");
  remove(root, "{format,history/manifests,history/packs/*.heads,batons,staging}");
  const replica = () => startReplica({ cleanup, volume: root, redis: [url] }).then(() => "it serves", String);
  const advice = new RegExp(`safefile-server repair ${root}`);
  const outputOf = async (...args: string[]) => (await server(args)).output;
  for (const output of [
    await replica(),
    await outputOf("recover", root),
    await outputOf(root, "--listen", "127.0.0.1:0"),
  ]) {
    assert.match(output, /\.safefile\/format is missing/);
    assert.match(output, advice);
    assert.doesNotMatch(output, STACK);
  }

  const before = storeOf(root);
  const dry = await server(["repair", root, "--dry-run"]);
  assert.deepEqual([dry.code, storeOf(root)], [1, before]);
  assert.match(dry.output, /^would write a new manifest, with 1 pack$/m);
  assert.match(dry.output, /^lost: the policies, pins and snapshots\./m);

  await server(["repair", root], /^write a new manifest/);
  // The kill may come late, so the state that an early one leaves is made sure.
  for (const mark of stored(root, "repaired")) renameSync(mark, `${root}/.safefile/repairing`);
  assert.match(await replica(), /was interrupted.*safefile-server repair/);
  assert.match((await server(["repair", root])).output, /Nothing is lost|The lines "lost"/);
  assert.deepEqual(await server(["repair", root]), {
    code: 0,
    output: `${root} has nothing to repair. Nothing is lost.\n`,
  });
  // Packs and births show the first two. No mark of the others is left, and in doubt they have begun.
  assert.deepEqual(JSON.parse(readFileSync(`${root}/.safefile/format`, "utf8")), JSON.parse(format));
  await assertWhole(site);
});

test("I21: a repair that breaks off before any of its steps ends in the same history when it is repeated", async (t) => {
  const { cleanup, root, site } = await start(t);
  await fill(site);
  mkdirSync(`${root}/.safefile/found`, { recursive: true });
  for (const pack of stored(root, "history/packs/*[0-9]"))
    renameSync(pack, `${root}/.safefile/found/${path.basename(pack)}`);
  remove(root, "{format,history,batons,closed}");
  const damaged = await tempVolume(cleanup);
  cpSync(root, damaged, { recursive: true });
  const { steps } = await site.repair(true);
  assert(steps.length >= 7, String(steps));
  for (const step of steps) {
    rmSync(`${root}/.safefile`, { recursive: true });
    cpSync(damaged, root, { recursive: true });
    const print = (line: string) => assert.notEqual(line, step);
    await assert.rejects(
      repairVolume(site.config, { dryRun: false, readsContents: true }, print),
      assert.AssertionError,
    );
    await site.repair();
    await assertWhole(site);
  }
});

test("a repair refuses what is no volume, a volume that is served, and that of a newer version", async (t) => {
  const { root, site } = await start(t);
  assert.equal((await server(["repair", root])).code, 78);
  assert.deepEqual(readdirSync(root), []);
  mkdirSync(`${root}/.safefile`);
  await assert.rejects(site.repair(), /holds no volume/);
  assert.deepEqual(readdirSync(`${root}/.safefile`), []);
  {
    await using _served = await site.serve();
    const patient = new Site(root, "redis://127.0.0.1:1", { incarnationDeadMs: 60_000 });
    await assert.rejects(patient.repair(), new RegExp(`process ${process.pid} on .* serves it`));
  }
  const file = `${root}/.safefile/format`;
  const format = JSON.parse(readFileSync(file, "utf8"));
  writeFileSync(file, JSON.stringify({ ...format, features: ["teleport"] }));
  await assert.rejects(site.repair(), /start a newer version/);
  // No replica of format 7 has been here, so this is a flipped bit.
  writeFileSync(file, JSON.stringify({ ...format, version: 7 }));
  await site.repair();
  assert.deepEqual(JSON.parse(readFileSync(file, "utf8")), format);
  const [closed = ""] = stored(root, "closed/*");
  writeFileSync(closed, JSON.stringify({ ...JSON.parse(readFileSync(closed, "utf8")), format: 7 }));
  writeFileSync(file, JSON.stringify({ ...format, version: 7 }));
  await assert.rejects(site.repair(), /start a newer version/);
});

test("I21: a replica makes deleted empty directories again, and needs no repair for that", async (t) => {
  const { root, site } = await start(t);
  await fill(site);
  execFileSync("find", [root, "-empty", "-delete"]);
  await assertWhole(site);
});

test("I21: what Redis remembers of lost changes does no harm after a repair", async (t) => {
  const { cleanup, root, site } = await start(t);
  await fill(site);
  const backup = await tempVolume(cleanup);
  cpSync(root, backup, { recursive: true });
  const write = async (text: string) => {
    await using served = await site.serve();
    const { file } = await served.client.write("a", Buffer.from(text), { requestId: "again" });
    return [file?.revision, await textOf(served.client, "a", 4)];
  };
  await write("lost");
  rmSync(`${root}/.safefile`, { recursive: true });
  cpSync(backup, root, { recursive: true });
  await site.repair();
  assert.deepEqual(await write("made again"), [4n, "made again"]);
});

test("I21: the head tables tell of a pack that is lost with the manifest, and its numbers stay taken", async (t) => {
  const { root, site } = await start(t);
  {
    await using served = await site.serve();
    await served.client.write("b", Buffer.from("another pack"));
    await served.client.applyRetention();
    for (const text of ["v1", "v2"]) await served.client.write("a", Buffer.from(text));
    await served.client.applyRetention({ path: "a" });
  }
  const packs = stored(root, "history/packs/*[0-9]");
  const generationOf = (file: string): number => Number.parseInt(path.basename(file), 10);
  assert.equal(packs.length, 2);
  rmSync(packs.sort((left, right) => generationOf(right) - generationOf(left))[0]!);
  remove(root, "history/manifests");
  const { losses } = await site.repair();
  assert.deepEqual(
    losses.flatMap(({ revisions }) => revisions ?? []),
    [{ path: "a", first: 1, last: 2 }],
  );
  await using served = await site.serve();
  assert.equal((await served.client.write("a", Buffer.from("v4"))).file?.revision, 4n);
  assert.equal(await textOf(served.client, "a", 3), "v2");
  await assert.rejects(textOf(served.client, "a", 1), { reason: "REVISION_CORRUPT" });
});

test("packs are given up for a lost key only on demand, and come back with it", async (t) => {
  const packKeyFile = path.join(await tempVolume(Cleanup.of(t)), "key");
  writeFileSync(packKeyFile, `${"5a".repeat(32)}\n`);
  const { root, url, site } = await start(t, { packKeyFile });
  await fill(site);
  const keyless = new Site(root, url);
  await assert.rejects(keyless.repair(), /--give-up-keys/);
  await assert.rejects(keyless.serve(), /--give-up-keys/);
  const options = { dryRun: false, readsContents: true, givesUpKeys: true };
  const { losses } = await repairVolume(keyless.config, options, () => undefined);
  assert.deepEqual(losses[0]?.revisions, { path: "a", first: 1, last: 2 });
  {
    await using served = await keyless.serve();
    assert.equal(await textOf(served.client, "a", 3), "v3");
    await assert.rejects(textOf(served.client, "a", 1), { reason: "REVISION_CORRUPT" });
  }
  assert.deepEqual((await site.repair()).losses, []);
  await assertWhole(site);
});

test("the server's own Redis starts anew when its files are damaged", async (t) => {
  const root = await tempVolume(Cleanup.of(t));
  const serve = () => server([root, "--listen", "127.0.0.1:0"], /is ready/);
  await serve();
  for (const file of stored(root, "server/redis/**/*.aof")) writeFileSync(file, "no command");
  const { code, output } = await serve();
  assert.equal(code, 0, output);
  assert.match(output, /files of Redis are damaged[\s\S]*is ready/);
});
