/** A shipper notices what others do to its mirror before it calls that complete. */

import assert from "node:assert/strict";
import { cpSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import test, { type TestContext } from "node:test";
import { MirrorStoreError } from "../../services/mirror/stores/store.js";
import { listOf } from "../history/packs/fixture.js";
import { tempDir } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { tempVolume } from "../support/volume.js";
import { FakeS3 } from "./fake-s3.js";
import { Fixture, NEVER, round, writesIn } from "./fixture.js";

const limits = { mirrorMs: 100 };

/** Keeps the size. The time moves on, however coarse the clock of the file system is. */
function overwrite(file: string): void {
  const { size, mtimeMs } = statSync(file);
  writeFileSync(file, Buffer.alloc(size, "x"));
  utimesSync(file, new Date(), new Date(mtimeMs + 5_000));
}

async function shipped(t: TestContext) {
  const scene = await Fixture.start(t);
  const one = await scene.member({ limits });
  await one.write("a", "1");
  await one.ship();
  return { scene, one };
}

test("I22: a round of an idle volume finds deleted and overwritten files, sends them again, and tells", async (t) => {
  const { scene, one } = await shipped(t);
  for (const [pattern, harm] of [
    ["packs/*", rmSync],
    ["packs/*", overwrite],
    ["manifests/*", overwrite],
    ["**", overwrite],
  ] as const) {
    one.seen.harms.length = 0;
    for (const file of scene.files(pattern)) harm(file);
    // The first may have begun before the harm.
    for (let count = 0; count < 2; count++) await round(one);
    assert.deepEqual(await scene.newest(one), ["a@1=1"], pattern);
    assert.match(one.seen.harms.join(), /has lost packs|does not read/, pattern);
  }
});

test("a new shipper reads back what is younger than the state, and sends only what is wrong", async (t) => {
  const { scene } = await shipped(t);
  const [pack] = scene.files("packs/*[0-9]") as [string];
  utimesSync(pack, new Date(), new Date(Date.now() + 5_000));
  const second = await scene.member();
  await second.ship();
  assert.deepEqual([writesIn(second), second.seen.harms], [[], []]);
  for (const pattern of ["packs/*[0-9]", "**"]) {
    for (const file of scene.files(pattern)) overwrite(file);
    const next = await scene.member();
    await next.ship();
    assert.deepEqual(await scene.newest(next), ["a@1=1"], pattern);
  }
});

test("a mirror that was put back to an earlier state goes on, and tells", async (t) => {
  const { scene, one } = await shipped(t);
  const backup = await tempDir(scene.world.cleanup);
  cpSync(scene.directory, backup, { recursive: true });
  for (const content of ["2", "3"]) await one.write("a", content).then(one.ship);
  rmSync(scene.directory, { recursive: true });
  cpSync(backup, scene.directory, { recursive: true });
  await one.ship();
  assert.match(one.seen.harms[0] ?? "", /was put back to its earlier state/);
  assert.deepEqual(await scene.newest(one), ["a@1=1", "a@2=2", "a@3=3"]);
});

test("I22: of two volumes that have both found the mirror empty, only the one that a rebuild gives is told so", async (t) => {
  const fixture = await Fixture.start(t);
  const first = await fixture.member();
  const second = await fixture.member({ root: await tempVolume(fixture.world.cleanup) });
  await first.write("first", "1");
  await second.write("second", "1");
  // So that its state sorts last.
  for (let swap = 0; swap < 12; swap++) await second.history.barrier.begin();
  second.seen.before = (call) => (call.startsWith("put manifests") ? first.ship() : undefined);
  await assert.rejects(second.ship(), /holds the history of another volume/);
  await assert.rejects(second.ship(), /holds the history of another volume/);
  assert.deepEqual(await fixture.newest(first), ["first@1=1"]);
});

test("a put whose answer was lost is not made again, which a locked bucket would refuse", async (t) => {
  const { scene, one } = await shipped(t);
  let lost: string | undefined;
  one.seen.before = (call) => {
    if (call === `put ${lost}`) throw new MirrorStoreError(scene.url, "written", "403");
    const put = one.seen.calls.find((each) => each.startsWith("put packs") && each.slice(4) === call.slice(5));
    if (lost || !put) return;
    lost = put.slice(4);
    throw new MirrorStoreError(scene.url, "written", "the connection broke");
  };
  one.seen.calls.length = 0;
  await one.write("a", "2");
  await round(one);
  assert(lost && readFileSync(`${scene.directory}/${lost}`).length > 0);
  assert.deepEqual(await scene.newest(one), ["a@1=1", "a@2=2"]);
});

for (const archive of ["GLACIER", "ARCHIVE_ACCESS"] as const)
  test(`files in ${archive} are a problem until a verification has sent them again`, async (t) => {
    const fixture = await Fixture.start(t);
    const s3 = await FakeS3.start(fixture.world.cleanup);
    const one = await fixture.member({ url: s3.url, limits });
    await one.write("a", "1");
    await one.ship();
    for (const object of s3.objects.values()) object.archive = archive;
    await eventually(async () => {
      await one.mirror.poll();
      assert.match(one.seen.incident ?? "", /has archived packs\/.* `safefile mirror verify`/);
    });
    await assert.rejects(one.ship(), /has archived packs\//);
    await listOf(one.mirror.verify({ allStates: false, dryRun: false }, NEVER));
    await one.ship();
    assert.deepEqual([await fixture.newest(one), (await one.mirror.status()).problem], [["a@1=1"], undefined]);
  });
