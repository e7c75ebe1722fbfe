/** A log has a revision for each line, so its verification and repair must not read or store it once for each. */
import assert from "node:assert/strict";
import { readFileSync, renameSync } from "node:fs";
import { after, type TestContext, test } from "node:test";
import { capture } from "../../capture/engine/fixture.js";
import { Edits } from "../../history/deltas/edits.js";
import { noise } from "../../history/packs/fixture.js";
import { Cleanup } from "../../support/cleanup.js";
import { World } from "../../support/core.js";
import { startRedis } from "../../support/redis.js";
import { tempVolume } from "../../support/volume.js";
import { findingsOf, flip, revisionOf, stored } from "./store.js";

const shared = Cleanup.of({ after });
const redis = await startRedis({ cleanup: shared });

const FIRST = noise("first", 1_000_000);
const LINES = 48;
const lineOf = (at: number): Buffer => noise(at, 50);
const bytesRead = (): number => Number(/rchar: (\d+)/.exec(readFileSync("/proc/self/io", "utf8"))![1]);

/** A log whose beginning is in a pack, and whose lines are in the journal. */
async function start(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const core = await new World(cleanup, root, redis).core({ config: { compactBytesPerSecond: 0 } });
  const edits = new Edits(core);
  await edits.write("log", FIRST);
  await core.history.compact();
  for (let at = 0; at < LINES; at++) await edits.append("log", lineOf(at));
  const damage = (bytes: Buffer): void => {
    const pack = stored(root, "history/packs/*[0-9]").find((file) => readFileSync(file).includes(bytes))!;
    flip(pack, readFileSync(pack).indexOf(bytes));
    core.history.packs.emptyCaches();
  };
  /** Returns how many revisions stay damaged. */
  const verify = async (dryRun = false): Promise<number> => {
    const before = bytesRead();
    const findings = await findingsOf(core, { dryRun });
    const reads = (bytesRead() - before) / FIRST.length;
    assert(reads < LINES / 2, `the log was read ${reads} times`);
    return findings.filter(({ problem, revision, repaired }) => problem === "CORRUPT" && revision && !repaired).length;
  };
  const copiesStored = (): number =>
    Math.round(
      core.history.manifests.known.manifest.packs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) / FIRST.length,
    );
  return { root, core, edits, damage, verify, copiesStored };
}

test("a log is checked in one pass, and repaired from its file after two rotations", async (t) => {
  const { edits, damage, verify } = await start(t);
  assert.equal(await verify(), 0);
  await edits.move("log", "log.1");
  await edits.move("log.1", "log.2");
  await edits.write("log", Buffer.from("a new log"));
  damage(FIRST.subarray(900_000, 900_032));
  assert.equal(await verify(true), 1 + LINES + 2);
  assert.equal(await verify(), 0);
  await edits.check();
});

test("the lines of a damaged block are repaired as appends, from a file that another program has renamed", async (t) => {
  const { root, core, edits, damage, verify, copiesStored } = await start(t);
  await core.history.compact();
  renameSync(`${root}/log`, `${root}/rotated`);
  await capture(core);
  damage(lineOf(5));
  assert.equal(await verify(), 0);
  assert(copiesStored() <= 2, `${copiesStored()} copies`);
  await edits.check();
});

test("I18: lines without a copy cost no revision that does not need them, and come back with a copy", async (t) => {
  const { core, edits, damage, verify, copiesStored } = await start(t);
  const whole = edits.live.get("log")!;
  await core.history.compact();
  await edits.patch("log", [{ offset: FIRST.length, lengthBytes: LINES * 50, data: Buffer.from("cut") }]);
  await core.history.compact();
  damage(lineOf(5));
  assert.equal(await verify(), LINES);
  // The first and the last damaged revision keep their intact bytes. Those between them store nothing.
  assert(copiesStored() <= 4, `${copiesStored()} copies`);
  assert(edits.live.get("log")!.equals(await revisionOf(core, "log", LINES + 2)));
  await edits.write("log", whole);
  assert.equal(await verify(), 0);
  await edits.check();
});
