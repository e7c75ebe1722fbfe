/** The work that the tests of crashes interrupt, and what must hold afterwards. */
import assert from "node:assert/strict";
import type { FilePath } from "../../services/model/paths/path.js";
import type { Engine } from "../../services/replica/wiring/engine.js";
import { toWrite, USUAL } from "../support/core.js";
import { assertClosed, assertHeads, assertTidy, keptOf, policy, prune, textOf, upTo } from "./kept.js";

const PATHS = ["a", "b"];
const A = "a" as FilePath;
const PINNED = 3;

/** Makes that revision of both paths in one transaction. */
export async function write(engine: Engine, revision: number) {
  const intents = PATHS.map((path) => toWrite(path, textOf(path, revision)));
  const { receipt } = await engine.submit({ ...USUAL, intents, requestId: `r${revision}` });
  await engine.announcer.drained(USUAL.signal);
  return receipt;
}

export async function prepare(engine: Engine): Promise<void> {
  const { volume } = engine;
  await engine.replay.runIfNeeded();
  for (const revision of upTo(4)) await write(engine, revision);
  // What a replica leaves that dies before it has journaled a large content.
  await engine.store.put(engine.incarnation.nextOperation(), "0", volume.control("format"));
  await volume.syncAll();
}

/** Compaction, a pin, a policy, retention with a merge, and a rebuild. `tell` hears what was answered. */
export async function follow(engine: Engine, tell: (answered: string) => void): Promise<void> {
  await engine.history.compact();
  await engine.history.pin(A, PINNED, true);
  tell("pinned");
  tell("writing");
  for (const revision of [5, 6]) await write(engine, revision);
  tell("written");
  await engine.history.setPolicies(() => [policy({ last: 2 })]);
  tell("policy");
  await prune(engine);
  tell("pruned");
  await engine.rebuild.run();
}

/** Checks a recovered volume against what was answered, and that the next run completes the work and leaves nothing. */
export async function check(engine: Engine, answered: readonly string[]): Promise<void> {
  await assertHeads(engine.history);
  await assertClosed(engine.history);
  const newest = answered.includes("written") ? 6 : 4;
  const kept = [await keptOf(engine, "a"), await keptOf(engine, "b")];
  const isPruned = answered.includes("pruned") || (answered.includes("policy") && kept[0]?.[0] !== 1);
  assert.deepEqual(
    kept,
    isPruned
      ? [
          [PINNED, 5, 6],
          [5, 6],
        ]
      : [upTo(newest), upTo(newest)],
  );
  const isNew = await engine.history.pin(A, PINNED, true);
  assert(!(isNew && answered.includes("pinned")), "H4: the pin is lost");
  if (answered.includes("policy")) assert.deepEqual(await engine.history.policies(), [policy({ last: 2 })]);
  await engine.history.setPolicies(() => [policy({ last: 2 })]);
  await checkAgain(engine, newest);
}

export async function checkAgain(engine: Engine, newest: number): Promise<void> {
  await prune(engine);
  await assertTidy(engine);
  assert.deepEqual(await keptOf(engine, "a"), [...new Set([PINNED, newest - 1, newest])]);
  assert.deepEqual(await keptOf(engine, "b"), [newest - 1, newest]);
}

/** Checks that a repeated request gets its first answer, although its revisions are gone (I5). */
export async function checkRequest(engine: Engine): Promise<void> {
  const { replayed, record } = await write(engine, 1);
  assert.deepEqual([replayed, record?.changes.map(({ content }) => content?.sizeBytes)], [true, [604, 604]]);
}
