import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import test from "node:test";
import { eventually } from "../support/eventually.js";
import { releasedVersion } from "./first-version.js";
import { assertIndexed, threeServers } from "./three-servers.js";

test("I5: the index stays on the first server beside a replica of 0.4.0, and returns there when one starts", async (t) => {
  const { cleanup, volume, servers, start, epochs } = await threeServers(t);
  const main = await releasedVersion(cleanup, "0.4.0");
  assert.ok(main, "version 0.4.0 is built from the git history");
  const old = await start({ main });
  const { client } = await start();
  await old.client.append("log", "a", { requestId: "a" });
  servers[0].signal("SIGSTOP");
  await assert.rejects(client.append("log", "b", { requestId: "b", deadlineMs: 60_000 }), {
    reason: "INDEX_UNAVAILABLE",
  });
  assert.deepEqual(epochs(), []);

  await old.replica.kill();
  await eventually(() => client.append("log", "b", { requestId: "b" }));
  servers[0].signal("SIGCONT");
  const again = await start({ main });
  for (const id of "abc") await eventually(() => again.client.append("log", id, { requestId: id }));
  await assertIndexed(again.client, "b");
  await assertIndexed(client, "c");
  assert.equal(readFileSync(`${volume}/log`, "utf8"), "abc");
});
