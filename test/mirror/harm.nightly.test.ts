/** A shipper notices what others do to its mirror before it calls that complete. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, readFileSync, renameSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import test, { type TestContext } from "node:test";
import { Scrub } from "../../services/mirror/scrub.js";
import type { MirrorFile } from "../../services/mirror/state.js";
import { MirrorStoreError } from "../../services/mirror/stores/store.js";
import { listOf } from "../history/packs/fixture.js";
import { tempDir } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { tempVolume } from "../support/volume.js";
import { FakeS3 } from "./fake-s3.js";
import { Fixture, NEVER, round, writesIn } from "./fixture.js";

const limits = { mirrorMs: 100 };
/** Gets a content pack of its own. */
const LARGE_BYTES = 5 * 1024 * 1024;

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

test("a new shipper notices an overwrite that is older than the newest state", async (t) => {
  const scene = await Fixture.start(t);
  const one = await scene.member();
  await one.write("large", randomBytes(LARGE_BYTES));
  await one.ship();
  const [content] = scene.files("objects/*[0-9]") as [string];
  const sound = readFileSync(content);
  writeFileSync(content, Buffer.alloc(sound.length));
  utimesSync(content, new Date(), new Date(Date.now() - 60_000));
  const next = await scene.member();
  await next.ship();
  assert(readFileSync(content).equals(sound));
  assert.match(next.seen.harms.join(), /has lost objects/);
});

test("I22: the shipper finds bit rot by itself, sends the file again, and tells", async (t) => {
  const scene = await Fixture.start(t);
  const one = await scene.member({ limits: { ...limits, verifyMs: 1 } });
  await one.write("a", "1");
  await one.ship();
  const [pack] = scene.files("packs/*[0-9]") as [string];
  const sound = readFileSync(pack);
  const rotten = Buffer.from(sound.map((byte, at) => (at === sound.length >> 1 ? byte ^ 1 : byte)));
  // Only `touch` copies a time to the nanosecond.
  writeFileSync(`${pack}.rot`, rotten);
  execFileSync("touch", ["-r", pack, `${pack}.rot`]);
  renameSync(`${pack}.rot`, pack);
  await eventually(async () => {
    await one.mirror.poll();
    assert.match(one.seen.harms.join(), /does not read back: packs\/.* It was sent again/);
  });
  assert(readFileSync(pack).equals(sound));
});

test("each scrub reads only its share, and the next one goes on from there", async (t) => {
  const { scene, one } = await shipped(t);
  const { reader } = one;
  const dependencies = { ...one, store: reader.store, limits: { verifyBytesPerSecond: 0 } } as never;
  const keys: string[] = [];
  const read = reader.read.bind(reader);
  t.mock.method(reader, "read", (file: MirrorFile) => {
    keys.push(`${scene.directory}/${file.key}`);
    return read(file);
  });
  const note: { scrubbedKey?: string | undefined } = {};
  const scrub = new Scrub(dependencies, { advanced: (now) => Object.assign(note, now), harmed: assert.fail }, 1);
  const files = scene.files("packs/*");
  assert(files.length > 1);
  for (const file of [...files, ...files]) {
    await scrub.run(note.scrubbedKey ?? "", {} as never, NEVER);
    assert.deepEqual(keys.splice(0), [file]);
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
