/** Appends in place on a network volume, where publishers take turns. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { type TestContext, test } from "node:test";
import type { Handle } from "../../services/volume/volume.js";
import { type Tamper, World } from "../support/core.js";
import { LOG } from "../write/pipeline/queued.js";
import { append, appendUnleased, START } from "./fixture.js";

const config = { volumeKind: "network" } as const;

/** `before` runs once, right before the first write into the log. */
async function start(t: TestContext, before: (file: string, world: World) => unknown, isDelayedByServer = false) {
  const world = await World.start(t);
  const file = `${world.root}/${LOG}`;
  let isFirst = true;
  const tamper: Tamper = {
    openWrite: async (real, name) => {
      const handle = await real.openWrite(name);
      const late: Handle["append"] = async (bytes, untilMs) => {
        if (isFirst) {
          isFirst = false;
          await before(file, world);
        }
        return await handle.append(bytes, isDelayedByServer ? performance.now() + 60_000 : untilMs);
      };
      return "path" in name ? Object.assign(Object.create(handle), { append: late }) : handle;
    },
  };
  const core = await world.core({ config, tamper });
  await core.write(LOG, START);
  const reports = t.mock.method(core.journals, "onDamage", () => undefined).mock;
  await append(core, "ours\n");
  return {
    added: fs.readFileSync(file, "utf8").slice(START.length),
    reports: reports.calls.map((call) => String(call.arguments[0])),
  };
}

async function takeOver(_file: string, world: World): Promise<void> {
  const others = [await world.core({ config }), await world.core({ config })];
  const [operation] = fs.readdirSync(`${world.root}/.safefile/committed`);
  await Promise.all(others.map(({ resolver }) => resolver.finish(operation as never)));
  await appendUnleased(others[0]!, "next\n");
}

test("I4: an append overwrites no line that another program adds right before its write", async (t) => {
  const { added, reports } = await start(t, (file) => fs.appendFileSync(file, "their\n"));
  assert.deepEqual([added, reports], ["their\nours\n", []]);
});

test("I5: a line is written once if its replica freezes before the write, and two others take over", async (t) => {
  assert.deepEqual(await start(t, takeOver), { added: "ours\nnext\n", reports: [] });
});

test("an incident says so if the file server delays a write until after the takeover", async (t) => {
  const { added, reports } = await start(t, takeOver, true);
  assert.equal(added, "ours\nnext\nours\n");
  assert.match(reports.join(), /may have the added bytes twice/);
});
