import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import type { SafefileClient } from "@safefile/client";
import { findingsOf, mirrored } from "../mirror/rebuild/origin.js";
import { releasedVersion } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { SHARED_LOG } from "./contents.js";

const { path: LOG, parts } = SHARED_LOG;

test("the volume and mirror of 0.6.0 open whole, and get external-deltas when it has left", {
  timeout: 300_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await releasedVersion(cleanup, "0.6.0");
  if (!main) return t.skip("this needs the git history");
  const volume = await tempVolume(cleanup);
  const mirrorUrl = pathToFileURL(await tempVolume(cleanup)).href;
  const site = { cleanup, volume, redis: [(await startRedis({ cleanup })).url], config: { mirrorUrl } };
  const hasFeature = (root: string) => fs.readFileSync(`${root}/.safefile/format`, "utf8").includes("external-deltas");
  const texts = [parts[0]!];
  const appendInTurn = async (client: SafefileClient): Promise<void> => {
    fs.appendFileSync(`${volume}/${LOG}`, "theirs\n");
    assert((await client.append(LOG, "ours\n", { inPlace: true })).result.inPlace);
    texts.push(`${texts.at(-1)}theirs\n`, `${texts.at(-1)}theirs\nours\n`);
  };
  const assertWhole = async (client: SafefileClient): Promise<void> => {
    for (const [at, text] of texts.entries())
      assert.equal(Buffer.from((await client.readRevision(LOG, at + 1)).bytes).toString(), text);
    assert.equal((await client.readText(LOG)).text, texts.at(-1));
    assert.equal((await client.history.stat(LOG, { snapshot: "old" })).revision, 3n);
    assert.deepEqual(await findingsOf(client), []);
  };
  const assertRebuilt = async (): Promise<void> => {
    const root = await tempVolume(cleanup);
    const words = [`${import.meta.dirname}/../../services/main.js`, "rebuild", JSON.stringify({ from: mirrorUrl })];
    const run = spawnSync(process.execPath, words, { encoding: "utf8", env: { SAFEFILE_VOLUME_ROOT: root } });
    assert.equal(run.status, 0, run.stderr);
    assert.equal(hasFeature(root), hasFeature(volume));
    const replica = await startReplica({ cleanup, volume: root, redis: [(await startRedis({ cleanup })).url] });
    await assertWhole(connect(cleanup, replica).client);
    await replica.stop();
  };

  const old = await startReplica({ ...site, main });
  const oldClient = connect(cleanup, old).client;
  await oldClient.write(LOG, texts[0]!);
  await appendInTurn(oldClient);
  await oldClient.snapshots.create("", "old");
  await mirrored(oldClient);
  await assertRebuilt();

  const fresh = await startReplica(site);
  const { client } = connect(cleanup, fresh);
  await appendInTurn(client);
  assert(!hasFeature(volume));
  for (const each of [oldClient, client]) await assertWhole(each);

  await old.stop();
  await until(() => appendInTurn(client).then(() => hasFeature(volume)));
  await assertWhole(client);
  await mirrored(client);
  await assertRebuilt();
  await fresh.stop();
  await assert.rejects(startReplica({ ...site, main }), /external-deltas.*start a newer version/);
});
