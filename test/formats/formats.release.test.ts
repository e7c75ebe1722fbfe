import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import type { FilePath } from "../../services/model/paths/path.js";
import { policy, prune, read } from "../history/kept.js";
import { firstVersion } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { World } from "../support/core.js";
import { IS_ROOT } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { allCold, compacted } from "./compacted.js";
import { CONTENTS } from "./contents.js";
import { unpacked } from "./unpacked.js";

test("I3: version 0.1 refuses a volume whose staged names it would not find", async (t) => {
  const site = await unpacked(Cleanup.of(t), "1-spread-staging");
  const main = await firstVersion(site.cleanup);
  if (!main) return t.skip("this needs the git history");
  await assert.rejects(startReplica({ ...site, main }), /spread-staging/);
});

for (const [name, volumeKind] of [
  ["1", "local"],
  ["1-spread-staging", "network"],
  ["2", "local"],
] as const)
  test(`a volume of format ${name} is upgraded and compacted in the background, and loses nothing`, async (t) => {
    const site = await unpacked(Cleanup.of(t), name);
    const packKeyFile = path.join(await tempVolume(site.cleanup), "key");
    await writeFile(packKeyFile, `${"5a".repeat(32)}\n`);
    const config = { volumeKind, leaseMs: 1_000, heartbeatMs: 200, incarnationDeadMs: 1_000 };
    if (name === "2") {
      // This volume has a policy, by which that revision has expired long ago.
      const before = await startReplica({ ...site, config });
      await connect(site.cleanup, before).client.pin("team/notes.txt", 1);
      await before.stop();
    }
    const first = await startReplica({
      ...site,
      config: { ...config, packKeyFile, compactMs: 200, upgradeAfterMs: 0 },
      env: { SAFEFILE_LOG_LEVEL: "info" },
    });
    await compacted(site.volume);
    await allCold(site.volume);
    await first.stop();
    assert.match(first.logs(), /the volume is upgraded/);
    assert.match(await readFile(path.join(site.volume, ".safefile/format"), "utf8"), /"version":3/);
    const redis = [(await startRedis(site)).url];
    await assert.rejects(startReplica({ ...site, redis, config }), /packKeyFile/);
    const { client } = connect(
      site.cleanup,
      await startReplica({ ...site, redis, config: { ...config, packKeyFile } }),
    );
    for (const [file, texts] of Object.entries(CONTENTS))
      for (const [at, text] of texts.entries())
        if (text) assert.equal(Buffer.from((await client.readRevision(file, at + 1)).bytes).toString(), text);
    for (const [file, texts] of Object.entries(CONTENTS)) {
      // The files in the archive belong to root. Another user unpacks them with another owner, which becomes a
      // revision.
      const next = texts.length + (!IS_ROOT && texts.at(-1) ? 2 : 1);
      assert.equal(Number((await client.write(file, Buffer.from("next"))).revision?.revision), next);
    }
  });

test("format 2 waits for version 0.1 to leave, keeps the objects that it shared, and shuts it out", {
  timeout: 600_000,
}, async (t) => {
  const world = await World.start(t);
  const main = await firstVersion(world.cleanup);
  if (!main) return t.skip("this needs the git history");
  const site = { cleanup: world.cleanup, volume: world.root, redis: [world.redis.url], main };
  const old = await startReplica(site);
  const { client } = connect(world.cleanup, old);
  const large = "large\n".repeat(20_000);
  const file = path.join(world.root, ".safefile/format");
  const format = await readFile(file, "utf8");
  const core = await world.core({ config: { upgradeAfterMs: 0 } });
  for (const text of [large, "2", "3"]) await core.write("a", text);
  await client.rollback("a", 1);
  await core.history.runPeriodic();
  await assert.rejects(core.history.compact(), new RegExp(`the replica ${old.incarnation} runs a version`));
  assert.equal(await readFile(file, "utf8"), format);

  await old.stop();
  await core.survivor.poll();
  const tried = { path: "", dryRun: true, policies: [policy({ last: 1 })] } as const;
  await assert.rejects(core.history.applyRetention(tried), /cannot be tried on a volume of format 1/);
  assert.equal(await readFile(file, "utf8"), format);
  await core.history.runPeriodic();
  await compacted(world.root);
  assert.deepEqual(await core.history.policies(), []);
  assert.equal((await prune(core)).revisionsRemoved, 0);
  await core.history.setPolicies(() => [policy({ last: 1 })]);
  assert.equal((await prune(core)).revisionsRemoved, 2);
  assert.equal(await read(core, (await core.revisions.find("a" as FilePath, 4)).content), large);

  await assert.rejects(startReplica(site), /the volume has format 3/);
  // As for a replica that had read the format right before it changed.
  await writeFile(file, format);
  await assert.rejects(startReplica(site), /generations|incarnations/);
});
