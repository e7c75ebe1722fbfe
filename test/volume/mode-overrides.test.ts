/**
 * Two volumes on one directory stand for two replicas. The kernel refuses root nothing, so this needs an ordinary user.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, readdirSync, statSync } from "node:fs";
import { type TestContext, test } from "node:test";
import type { FilePath } from "../../services/model/paths/path.js";
import { pool } from "../../services/volume/pool.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { scannerOf } from "../../services/volume/scan/call-scanner.js";
import { guarded, type Volume } from "../../services/volume/volume.js";
import { Cleanup } from "../support/cleanup.js";
import { setAcl } from "../support/rights.js";
import { tempVolume } from "../support/volume.js";

const CLOSED = "closed" as FilePath;

async function begin(t: TestContext, kind: "local" | "network" = "local") {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  cleanup.defer(() => void execFileSync("chmod", ["-R", "u+rwx", root]));
  mkdirSync(`${root}/closed`, 0o555);
  const open = async () => {
    return cleanup.closing(await PosixVolume.open(root, kind, () => undefined));
  };
  const modeOf = (path = "closed") => (statSync(`${root}/${path}`).mode & 0o7777).toString(8);
  return { root, one: await open(), other: await open(), modeOf };
}

async function publish(volume: Volume, name: string): Promise<void> {
  await volume.createWith(volume.control(name), name, false);
  await using live = await volume.locate(`closed/${name}` as FilePath);
  await volume.rename(volume.control(name), live);
}

/**
 * Stops the first call that overrides a directory's mode right after it does, or with `isLowering` right before it
 * restores the mode.
 */
function freeze(t: TestContext, isLowering = false) {
  const reached = Promise.withResolvers<void>();
  const released = Promise.withResolvers<void>();
  const { chmod } = pool;
  const mocked = t.mock.method(pool, "chmod", async (path: string, mode: number) => {
    const isLive = /^\/proc\/self\/fd\/\d+$/.test(path);
    if (!isLive || Boolean(mode & 0o200) === isLowering) return await chmod(path, mode);
    mocked.mock.restore();
    if (!isLowering) await chmod(path, mode);
    reached.resolve();
    await released.promise;
    if (isLowering) await chmod(path, mode);
  });
  return { reached: reached.promise, release: released.resolve };
}

for (const kind of ["local", "network"] as const) {
  test(`two replicas fill one read-only directory of a ${kind} volume at once, and leave its mode and no note`, async (t) => {
    const { root, one, other, modeOf } = await begin(t, kind);
    const fill = async (volume: Volume, writer: number) => {
      for (let at = 0; at < 8; at++) await publish(volume, `${writer}.${at}`);
    };
    await Promise.all([one, other, one, other].map(fill));
    assert.deepEqual([readdirSync(`${root}/closed`).length, modeOf()], [32, "555"]);
    for (const volume of [one, other]) await volume.lowerModes();
    assert.deepEqual(readdirSync(`${root}/.safefile/lifted`), []);
    await one.createWith(one.control("plain"), "", false);
    await using live = await one.locate("closed/plain" as FilePath);
    await assert.rejects(one.rename(one.control("plain"), guarded(live)), { code: "EACCES" });
  });

  test(`no look at a ${kind} volume sees a lifted mode, and a survivor lowers it`, async (t) => {
    const { root, one, other, modeOf } = await begin(t, kind);
    await setAcl(`${root}/closed`, "access", [
      ["owner", 5],
      ["user", 5, 1234],
      ["group", 5],
      ["mask", 5],
      ["others", 5],
    ]);
    const wanted = [{ path: CLOSED, bytesMax: -1, digestAt: -1, sizeBytes: 0, hasHistory: false }];
    const look = async () => {
      const [scanned] = await scannerOf(other).probe(wanted, 0n);
      assert.equal(scanned?.is, "entry");
      return [(await other.peek(CLOSED))?.mode, await other.rights(CLOSED), scanned.stat.mode, scanned.rights];
    };
    const before = await look();
    const frozen = freeze(t);
    const publishing = publish(one, "new");
    await frozen.reached;
    assert.equal(modeOf(), "5755");
    assert.deepEqual(await look(), before);
    await other.lowerModes();
    assert.equal(modeOf(), "555");
    // It was only slow.
    frozen.release();
    await publishing;
    assert.deepEqual([readdirSync(`${root}/closed`), modeOf()], [["new"], "555"]);
  });
}

test("a survivor lowers a read-only directory that was published right before its replica died", async (t) => {
  const { one, other, modeOf } = await begin(t);
  await one.makeDirectory(one.control("staged"), 0o500);
  await using live = await one.locate("made" as FilePath);
  const frozen = freeze(t, true);
  const publishing = one.rename(one.control("staged"), live);
  await frozen.reached;
  assert.equal(modeOf("made"), "5700");
  await other.lowerModes();
  assert.equal(modeOf("made"), "500");
  frozen.release();
  await publishing;
});

test("a mode that a person sets during a lift stays, and so do the special bits of a lifted directory", async (t) => {
  const { root, one, other, modeOf } = await begin(t);
  chmodSync(`${root}/closed`, 0o3555);
  await publish(one, "first");
  assert.equal(modeOf(), "3555");
  const frozen = freeze(t);
  const publishing = publish(one, "second");
  await frozen.reached;
  chmodSync(`${root}/closed`, 0o755);
  frozen.release();
  await publishing;
  for (const volume of [other, one]) await volume.lowerModes();
  assert.equal(modeOf(), "755");
});

test("a note that its writer removes on another host, while it is read, fails no lowering", async (t) => {
  const { root, one, other } = await begin(t, "network");
  await publish(one, "file");
  assert.equal(readdirSync(`${root}/.safefile/lifted`).length, 1);
  const { mock } = t.mock.method(PosixVolume.prototype, "readPiece");
  mock.mockImplementationOnce(async () => {
    await one.lowerModes();
    throw Object.assign(new Error("ESTALE: the server has dropped the file"), { code: "ESTALE" });
  });
  await other.lowerModes();
  assert.equal(mock.callCount(), 2);
});
