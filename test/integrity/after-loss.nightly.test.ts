/** Protection goes on after a loss: captures store sound files again, and a person can accept what is gone (I18). */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { listOf, noise } from "../history/packs/fixture.js";
import { exitsWith, safefile, stdoutOf } from "../support/cli.js";
import { start } from "./repair/repairs.js";
import type { Served } from "./repair/site.js";
import { flip, stored } from "./verify/store.js";

const NAMES = Array.from({ length: 30 }, (_, at) => `share/${at}`);
const bytesOf = (name: string): Buffer => noise(name, 3_000);

async function captured(t: TestContext) {
  const { root, site } = await start(t, { leaseMs: 5_000 });
  mkdirSync(`${root}/share`);
  for (const name of NAMES) writeFileSync(`${root}/${name}`, bytesOf(name));
  await using served = await site.serve();
  await capture(served);
  await served.client.applyRetention();
  return { root, site, pack: stored(root, "history/packs/*[0-9]")[0]! };
}

function capture({ address }: Served): Promise<string> {
  return stdoutOf(["capture", "share"], { address });
}

async function isSafe({ client }: Served): Promise<boolean> {
  const { event } = (await listOf(client.captures.status("share"))).at(-1)!;
  return event.case === "summary" && event.value.safe;
}

async function damagedOf({ client }: Served): Promise<number> {
  const { event } = (await listOf(client.verifyStore())).at(-1)!;
  return event.case === "summary" ? Number(event.value.damaged) : assert.fail("no summary");
}

async function acceptAll({ client }: Served): Promise<void> {
  for (const { incidentId } of await listOf(client.incidents({ unresolvedOnly: true })))
    await client.closeIncident(incidentId);
}

for (const verifies of [false, true])
  test(`a replica that has a lost pack in its caches stores its files again${verifies ? ", after a verification" : ""}`, async (t) => {
    const { root, site, pack } = await captured(t);
    await using served = await site.serve();
    for (const name of NAMES) await served.client.readRevision(name, 1);
    rmSync(pack);
    if (verifies) {
      const events = await listOf(served.client.verifyStore());
      assert(events.some(({ event }) => event.case === "finding" && event.value.path === NAMES[0]));
    }
    assert.equal(await isSafe(served), false);
    await capture(served);
    rmSync(`${root}/${NAMES[0]}`);
    assert.equal((await safefile(["restore", NAMES[0]!], served)).code, 0);
    assert.deepEqual(readFileSync(`${root}/${NAMES[0]}`), bytesOf(NAMES[0]!));
  });

test("after a pack is lost, a capture stores its files again, the loss is accepted, and the pack may return", async (t) => {
  const { site, pack } = await captured(t);
  const sound = readFileSync(pack);
  rmSync(pack);
  await using served = await site.serve();
  const { client } = served;
  assert((await damagedOf(served)) > 0);
  await acceptAll(served);
  assert.equal(await isSafe(served), false, "the files have no stored copy");
  assert.match(await capture(served), /31 changed/);
  assert.match(await capture(served), /0 changed|nothing/);
  for (const name of NAMES) assert(bytesOf(name).equals((await client.readRevision(name, 2)).bytes));
  assert.deepEqual([await damagedOf(served), await isSafe(served)], [0, true]);

  writeFileSync(pack, sound);
  assert.equal(await damagedOf(served), 0);
  assert(bytesOf(NAMES[0]!).equals((await client.readRevision(NAMES[0]!, 1)).bytes));
  rmSync(pack);
  assert.deepEqual([(await damagedOf(served)) > 0, await isSafe(served)], [true, false], "that is a new loss");
});

test("an accepted loss covers the contents that the rewritten pack lacks, but no later damage", async (t) => {
  const { root, site, pack } = await captured(t);
  await using served = await site.serve();
  const { client } = served;
  for (const name of NAMES) await client.write(name, bytesOf(`second ${name}`));
  flip(pack, 1_000);
  assert((await damagedOf(served)) > NAMES.length);
  assert.equal(await isSafe(served), false);
  await acceptAll(served);
  assert.deepEqual([await damagedOf(served), await isSafe(served)], [0, true]);

  await client.write(NAMES[0]!, bytesOf("third"));
  flip(stored(root, "objects/*/*").find((each) => readFileSync(each).equals(bytesOf(`second ${NAMES[0]}`)))!, 0);
  assert.deepEqual([await damagedOf(served), await isSafe(served)], [1, false]);
});

test("a restore deletes no file as extra because its records are lost", async (t) => {
  const { root, site } = await captured(t);
  {
    await using served = await site.serve();
    assert.equal((await safefile(["snapshot", "create", "share", "monday"], served)).code, 0);
  }
  for (const each of stored(root, "history/packs/*")) rmSync(each);
  await site.repair();
  await using served = await site.serve();
  const { stdout, stderr } = await exitsWith(7, ["restore", "share", "--snapshot", "monday", "--delete-extra"], served);
  assert.match(stdout + stderr, /the history has lost records/);
  for (const name of NAMES) assert.deepEqual(readFileSync(`${root}/${name}`), bytesOf(name));
});

test("I18: the lost record of a directory does not cost the sound revisions below it", async (t) => {
  const { root, site, pack } = await captured(t);
  {
    await using served = await site.serve();
    await served.client.write("share/new", "sound");
    await stdoutOf(["snapshot", "create", "share", "monday", "--no-capture"], served);
  }
  rmSync(pack);
  await using served = await site.serve();
  const { code, stdout, stderr } = await safefile(["restore", "share", "--snapshot", "monday", "--to", "copy"], served);
  assert.equal(readFileSync(`${root}/copy/new`, "utf8"), "sound");
  assert.notEqual(code, 0);
  assert.match(stdout + stderr, /share\/0 is lost/);
});

test("I18: an export of the live tree reads the live files whose records are lost", async (t) => {
  const { root, site, pack } = await captured(t);
  rmSync(pack);
  await using served = await site.serve();
  const archive = `${root}/live.tar`;
  await stdoutOf(["export", "share", "--output", archive], served);
  const all = execFileSync("tar", ["-xOf", archive]);
  assert.deepEqual(all, Buffer.concat(NAMES.toSorted().map(bytesOf)));
});

test("I18: an undo brings back deleted directories whose earlier records are lost", async (t) => {
  const { root, site } = await start(t, { leaseMs: 5_000 });
  mkdirSync(`${root}/share/empty`, { recursive: true, mode: 0o710 });
  {
    await using served = await site.serve();
    await capture(served);
    await served.client.applyRetention();
  }
  rmSync(stored(root, "history/packs/*[0-9]")[0]!);
  await using served = await site.serve();
  const { stdout, stderr } = await safefile(["rm", "-r", "share"], served);
  const [, operation] = /--operation (\S+)/.exec(stdout + stderr) ?? assert.fail(stderr);
  await stdoutOf(["undo", "--operation", operation!], served);
  assert.equal(statSync(`${root}/share/empty`).mode & 0o777, 0o710);
});

for (const flags of [[], ["--in-batches"]])
  test(`I18: a restore after ${["rm -r", ...flags].join(" ")} brings back directories whose records are lost, and opens none`, async (t) => {
    const { root, site } = await start(t, { leaseMs: 5_000 });
    const modes = { share: 0o750, "share/empty": 0o710, "share/opened": 0o700 };
    for (const [name, mode] of Object.entries(modes)) mkdirSync(`${root}/${name}`, { mode });
    const modeOf = (name: string) => statSync(`${root}/${name}`).mode & 0o777;
    let pack: string;
    {
      await using served = await site.serve();
      await capture(served);
      await served.client.applyRetention();
      pack = stored(root, "history/packs/*[0-9]")[0]!;
      await served.client.write("share/opened/a", "sound");
      await stdoutOf(["snapshot", "create", "share", "monday", "--no-capture"], served);
    }
    rmSync(pack);
    await using served = await site.serve();
    chmodSync(`${root}/share/opened`, 0o755);
    await stdoutOf(["rm", "-r", "share", ...flags], served);
    // The lost record may have closed the directory, so no other record says what was safe on that day.
    const { code } = await safefile(["restore", "share", "--snapshot", "monday", "--to", "copy"], served);
    assert.deepEqual([code, readFileSync(`${root}/copy/opened/a`, "utf8")], [1, "sound"]);
    assert.deepEqual(["copy", "copy/opened"].map(modeOf), [0o700, 0o700]);
    await stdoutOf(["restore", "share"], served);
    assert.deepEqual(Object.keys(modes).map(modeOf), [0o750, 0o710, 0o755]);
    assert.equal(readFileSync(`${root}/share/opened/a`, "utf8"), "sound");
  });
