import assert from "node:assert/strict";
import { cp, readdir, readFile, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { IncidentKind, type SafefileClient } from "@safefile/client";
import { ulid } from "ulid";
import { Cleanup } from "../../support/cleanup.js";
import { safefile } from "../../support/cli.js";
import { until } from "../../support/eventually.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";
import { connect } from "../../support/world.js";

const DAY_MS = 86_400_000;

async function has(client: SafefileClient, kind: IncidentKind, text: RegExp, unresolvedOnly = false): Promise<boolean> {
  for await (const each of client.incidents({ unresolvedOnly }))
    if (each.kind === kind && text.test(each.message)) return true;
  return false;
}

test("I19: a month-old backup that is served beside the original gets its own keys, and expires nothing unasked", async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, copy, { url }] = await Promise.all([
    tempVolume(cleanup),
    tempVolume(cleanup),
    startRedis({ cleanup }),
  ]);
  const site = { cleanup, redis: [url], config: { heartbeatMs: 200, uploadCleanMs: 100 } };
  const original = await startReplica({ ...site, volume });
  await connect(cleanup, original).client.write("a", Buffer.from("one"));
  await original.stop();
  await cp(volume, copy, { recursive: true });
  const note = join(copy, ".safefile/clock/trusted");
  const noted = JSON.parse(await readFile(note, "utf8"));
  await writeFile(note, JSON.stringify({ ...noted, bootId: "earlier", clockMs: noted.clockMs - 30 * DAY_MS }));
  const uploads = join(copy, ".safefile/uploads");
  const [recent, old] = [30, 60].map((days) => ({ days, name: `r-${"0".repeat(38)}${days}.1.${ulid()}.1` }));
  for (const { days, name } of [recent!, old!]) {
    await writeFile(join(uploads, name), "begun");
    await utimes(join(uploads, name), new Date(), new Date(Date.now() - days * DAY_MS));
  }

  const replica = await startReplica({ ...site, volume: copy });
  const { client } = connect(cleanup, replica);
  await until(() => has(client, IncidentKind.INDEX, /another copy/));
  await until(() => has(client, IncidentKind.CLOCK, /30 days ahead.*prune --trust-clock/, true));
  await until(async () => !(await readdir(uploads)).includes(old!.name));
  const options = { address: replica.address };
  assert.match((await safefile(["prune"], options)).stderr, /prune --trust-clock/);
  assert.deepEqual(await readdir(uploads), [recent!.name]);
  assert.equal((await safefile(["prune", "--trust-clock"], options)).code, 0);
  await until(async () => (await readdir(uploads)).length === 0);
  await until(async () => !(await has(client, IncidentKind.CLOCK, /ahead/, true)));
});
