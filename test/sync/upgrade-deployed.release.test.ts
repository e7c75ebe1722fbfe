import assert from "node:assert/strict";
import test from "node:test";
import { runHere } from "../clients/in-process.js";
import { releasedVersion } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";

test("at a replica of 0.4.0, the command works on the served release, and refuses the rest", async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await releasedVersion(cleanup, "0.4.0");
  assert.ok(main, "version 0.4.0 is built from the git history");
  const redis = [(await startRedis({ cleanup })).url];
  const replica = await startReplica({ cleanup, volume: await tempVolume(cleanup), redis, main });
  const { client } = connect(cleanup, replica);
  await client.write("www.releases/1/in/a", "one");
  await client.link("www", "www.releases/1");
  const command = (line: string) => runHere(line.split(" "), { SAFEFILE_ADDRESS: replica.address });
  for (const line of ["cat www/in/a", "ls www/in", "snapshot create www s", "restore www/in/a --revision 1"]) {
    const { code, stderr } = await command(line);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /lies at www\.releases\/1/);
  }
  for (const line of ["restore www --snapshot s", "capture www --every 1h", "watch www --follow-releases"]) {
    const { code, stderr } = await command(line);
    assert.notEqual(code, 0);
    assert.match(stderr, /too old/);
  }
});
