import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { flip, stored } from "../integrity/verify/store.js";
import { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";
import { startWorld } from "../support/world.js";

// The replica looks for such work once a minute.
test("I4: a replica heals by itself the revision that a change found damaged", { timeout: 300_000 }, async (t) => {
  const { client, volume } = await startWorld(Cleanup.of(t));
  const bytes = randomBytes(700_000);
  await client.write("a", bytes);
  flip(stored(volume, "objects/*/*")[0]!, 10);
  await client.write("a", "new");
  await eventually(async () => assert(bytes.equals((await client.readRevision("a", 1)).bytes)));
});
