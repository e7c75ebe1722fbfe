import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { test } from "node:test";
import { schema } from "../../../services/config/config.js";
import { HistoryMove } from "../../../services/replica/offline/history-move.js";
import { openRoots } from "../../../services/volume/store/history-directory.js";
import { HISTORY_NAMES } from "../../../services/volume/store/history-root.js";
import { unpacked } from "../../formats/unpacked.js";
import { releasedVersion } from "../../redis/first-version.js";
import { Cleanup } from "../../support/cleanup.js";
import { siteOf } from "./site.js";

test("a volume of 0.4.0 moves its history out and back, and every revision reads", { timeout: 300_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await releasedVersion(cleanup, "0.4.0");
  if (!main) return t.skip("needs the git history");
  const { volume, historyRoot, start, move } = await siteOf(cleanup);
  const startOld = () => start({ main, config: { historyRoot: undefined } });
  const contents: Buffer[] = [];
  const use = async ({ client, run }: Awaited<ReturnType<typeof start>>): Promise<void> => {
    for (const [at, bytes] of contents.entries())
      assert(bytes.equals((await client.readRevision("d/a", at + 1)).bytes), `revision ${at + 1}`);
    // Two revisions are packed, and two stay in the journal and in an object.
    for (const [at, sizeBytes] of [100, 900_000, 100, 900_000].entries()) {
      contents.push(randomBytes(sizeBytes));
      await client.write("d/a", contents.at(-1)!);
      if (at === 1) await run("prune");
    }
    await run("verify");
    await run("audit verify");
  };
  const old = await startOld();
  await use(old);
  assert.match((await move()).said, /earlier release serve the volume.*Stop /);
  await old.replica.kill();
  await assert.rejects(start(), /safefile-server move-history/);
  fs.writeFileSync(`${historyRoot}/photo.jpg`, "");
  assert.match((await move()).said, /is not empty/);
  fs.rmSync(`${historyRoot}/photo.jpg`);

  for (const _ of ["moves", "has nothing to do"]) assert.equal((await move()).code, 0);
  assert.equal(fs.existsSync(`${volume}/.safefile/history`), false);
  await assert.rejects(startOld(), /start a newer version/);
  const moved = await start();
  await use(moved);
  await moved.replica.stop();

  assert.equal((await move("--back")).code, 0);
  assert.deepEqual(fs.readdirSync(historyRoot), []);
  await use(await start({ config: { historyRoot: undefined } }));
});

test("a move that ends at any step goes on, or is undone", { timeout: 900_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const site = await siteOf(cleanup, await unpacked(cleanup, "3-exact-trees"));
  await (await site.start({ config: { historyRoot: undefined } })).replica.stop();
  const { volume: volumeRoot, historyRoot } = site;
  const config = schema.parse({ volumeRoot, historyRoot });
  const store = `${volumeRoot}/.safefile`;
  const list = `find ${[...HISTORY_NAMES].join(" ")} -type f -exec sha256sum {} + 2>/dev/null | sort`;
  const historyIn = (cwd: string): string => execFileSync("sh", ["-c", list], { cwd, encoding: "utf8" });
  const whole = historyIn(store);

  /** Every call of the move asks for a name first. From name number `steps` on, none succeeds. */
  const move = async (isBack: boolean, steps = Infinity): Promise<boolean> => {
    const volume = await openRoots(config);
    let left = steps;
    for (const root of [volume.roots!.tree, volume.roots!.history]) {
      const control = root.control.bind(root);
      root.control = (name) => (left-- > 0 ? control(name) : assert.fail("killed"));
    }
    await new HistoryMove(volume, config, isBack).run().catch((error: Error) => assert.equal(error.message, "killed"));
    const hasEnded = left >= 0;
    await volume.close();
    const format = fs.readFileSync(`${store}/format`, "utf8");
    assert.equal(historyIn(format.includes("history-root") ? historyRoot : store), whole, `after ${steps} steps`);
    if (!hasEnded) return false;
    assert.doesNotMatch(format, /moving-history/);
    assert.equal(historyIn(isBack ? historyRoot : store), "");
    return true;
  };
  for (let steps = 0, hasEnded = false; !hasEnded; steps++) {
    hasEnded = true;
    for (const isBack of [false, true]) {
      if (!(await move(isBack, steps))) hasEnded = false;
      if (steps % 2 === 0) await move(!isBack);
      await move(isBack);
    }
  }
});
