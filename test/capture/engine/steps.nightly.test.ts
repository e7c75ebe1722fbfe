/** Stops a capture before each of its changes to a simulated volume. */
import assert from "node:assert/strict";
import { inspect } from "node:util";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { Engine } from "../../../services/replica/wiring/engine.js";
import { atEachStep, type Site, type Work } from "../../history/each-step.js";
import { failure } from "../../sim/fake-disk.js";
import { toWrite, USUAL } from "../../support/core.js";
import { capture, historyOf } from "./fixture.js";

const FAILS = "the volume fails";
const LONG = "long ".repeat(100);
/** What another program has written. The first three have a history by then, and the first two are hot. */
const OUTSIDE = { "d/hot": "outside", "d/hot-long": LONG, "d/cold": "outside", "d/new": "outside", "d/other": LONG };
const KNOWN = ["d/hot", "d/hot-long", "d/cold"];

async function write({ submit }: Engine, path: string, text: string): Promise<void> {
  await submit({ ...USUAL, intents: [toWrite(path, text)] });
}

async function textAt({ volume }: Engine, path: string): Promise<string | undefined> {
  const found = await volume.statAndRead(path as FilePath, 1024);
  return found && Buffer.from(found.bytes).toString();
}

const WORK: Work = {
  async prepare(engine) {
    const { volume } = engine;
    await write(engine, "d/cold", "own");
    // The capture uses this file as the delta base of "d/other".
    await write(engine, "d/twin", LONG);
    await engine.history.compact();
    for (const path of KNOWN.slice(0, 2)) await write(engine, path, "own");
    // Otherwise a replay would publish these two again, over what comes now.
    await engine.checkpointer.run();
    for (const [path, text] of Object.entries(OUTSIDE)) {
      await using live = await volume.locate(path as FilePath);
      if (KNOWN.includes(path)) await volume.unlink(live);
      await volume.createWith(live, text, true);
    }
    await volume.syncAll();
  },
  follow: async (engine, tell) => tell(String(await capture(engine))),
};

/** A writer and a second capture find every path with each of its states once, and nothing counts as damage. */
async function assertWhole(site: Site, engine: Engine, written: readonly string[] = []): Promise<void> {
  for (const [path, text] of Object.entries(OUTSIDE))
    assert.equal(await textAt(engine, path), written.includes(path) ? "later" : text, `the live file ${path}`);
  if (!written.includes("d/new")) await write(engine, "d/new", "later");
  await capture(engine);
  await engine.history.compact();
  await engine.history.compact();
  for (const [path, text] of Object.entries(OUTSIDE)) {
    const later = path === "d/new" || written.includes(path) ? ["WRITE later"] : [];
    const own = KNOWN.includes(path) ? ["WRITE own"] : [];
    assert.deepEqual(await historyOf(engine, path), [...own, `EXTERNAL ${text}`, ...later], path);
  }
  const { volume, history } = engine;
  const { packs, heads = [] } = (await history.manifests.current()).manifest;
  const files = (await volume.list(volume.control("history/packs")))?.filter((name) => !name.startsWith("draft."));
  assert.deepEqual(files?.sort(), [...packs, ...heads].map(({ name }) => name).sort());
  const warned = site.warned.filter((each) => !inspect(each).includes(FAILS));
  assert.deepEqual([(await volume.list(volume.control("found"))) ?? [], warned], [[], []]);
}

atEachStep("a kill at any step of a capture leaves all of a batch or none, and no doubt", WORK, 3, async ({ site }) => {
  // The locks of the killed replica run out.
  site.redis.loseLeases();
  await assertWhole(site, await site.survivor());
});

atEachStep("a power cut at any step of a capture does the same", WORK, 3, async ({ site, step }) => {
  site.cut(step);
  await assertWhole(site, await site.survivor());
});

atEachStep("a capture that fails at any step can be repeated", WORK, 5, async ({ site, resume }) => {
  await resume(failure("EIO", FAILS));
  const engine = await site.survivor();
  site.warned.length = 0;
  await assertWhole(site, engine);
});

atEachStep(
  "a writer at any step of a capture gets the next revision, and the capture ends",
  WORK,
  2,
  async (stopped) => {
    const other = await stopped.site.start();
    const written = ["d/cold", "d/new"];
    for (const path of written) await write(other, path, "later");
    // It changes the generation, and may retire those batons before the capture looks for them.
    if (stopped.step % 4 === 1) await other.history.compact();
    assert.equal(await stopped.resume(), undefined);
    await assertWhole(stopped.site, await stopped.site.survivor(), written);
  },
);
