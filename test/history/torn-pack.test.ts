import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { TRAILER_BYTES } from "../../services/history/packs/envelope.js";
import { flip } from "../integrity/verify/store.js";
import { World } from "../support/core.js";

test("a pack that does not count is swept without an alarm, although it is torn before its trailer", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  const pack = async (content: string): Promise<void> => {
    await core.write("a", content);
    await core.history.compact({ mergeAll: true });
  };
  await pack("1");
  const file = `${world.root}/.safefile/history/packs/${core.history.manifests.known.manifest.packs[0]?.name}`;
  const bytes = readFileSync(file);
  await pack("2");
  assert(!existsSync(file));
  writeFileSync(file, bytes);
  flip(file, bytes.length - TRAILER_BYTES - 1);
  const later = await world.core();
  const alarms = t.mock.method(later.archive, "onDamage");
  await later.history.compact();
  assert.deepEqual([existsSync(file), alarms.mock.callCount()], [false, 0]);
});
