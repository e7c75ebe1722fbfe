/** Both commit protocols keep a file that another program is writing by the same rule (I4). */
import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { removalOf } from "../../../services/trees/expansion.js";
import { READS_MAX } from "../../../services/volume/scan/scanner.js";
import { read } from "../../history/kept.js";
import { type Core, World } from "../../support/core.js";

const FILE = "file" as FilePath;
const USUAL = { requestId: "", identity: "", validateOnly: false, priority: 0, labels: {}, traceId: "", asked: "" };

const WAYS = {
  "a delete": (core: Core) => core.remove(FILE),
  "a large transaction": (core: Core, signal: AbortSignal) => {
    const large = { intents: [removalOf({ path: FILE, type: "file" })] };
    return core.submit({ ...USUAL, intents: [], large, lockWaitMs: 60_000, signal });
  },
};

/** Another program appends after each of the first `appends` reads. Returns the text of the revision that was kept. */
async function keptBy(t: TestContext, change: (core: Core, signal: AbortSignal) => Promise<unknown>, appends: number) {
  const world = await World.start(t);
  const live = `${world.root}/${FILE}`;
  let reads = 0;
  const core = await world.core({
    tamper: {
      readPiece: async (real, name, ...range) => {
        const bytes = await real.readPiece(name, ...range);
        if (name.at.endsWith(`/${FILE}`) && ++reads <= appends) appendFileSync(live, String(reads));
        return bytes;
      },
    },
  });
  writeFileSync(live, "0");
  await change(core, t.signal);
  const head = await core.revisions.head(FILE);
  const external = head?.change.external;
  assert.ok(external && !external.deleted);
  return await read(core, external.content);
}

for (const [way, change] of Object.entries(WAYS)) {
  test(`${way} reads a file again that changes while it is read`, async (t) => {
    assert.equal(await keptBy(t, change, 1), "01");
  });

  test(`${way} keeps its last read of a file that never holds still`, async (t) => {
    // The last write makes a delete begin again. A large transaction leaves the file that has it.
    assert.equal(await keptBy(t, change, READS_MAX), way === "a delete" ? "0123" : "012");
  });
}
