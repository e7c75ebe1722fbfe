import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { HEAP_ARGUMENTS } from "../../services/node-arguments.js";

const MIB = 2 ** 20;
/** Keeps enough young objects alive that V8 grows the young generation to its limit, and prints its size. */
const CHURN = `{
  const kept = [];
  for (let at = 0; at < 5e6; at++) kept[at % 50_000] = { at, more: [at] };
  const spaces = process.getBuiltinModule("node:v8").getHeapSpaceStatistics();
  console.log(spaces.find((each) => each.space_name === "new_space").space_size);
}`;
const PROGRAM = `
  import { once } from "node:events";
  import { Worker } from "node:worker_threads";
  import { prepareThread } from ${JSON.stringify(import.meta.resolve("../../services/model/async/new-thread.js"))};
  await once(new Worker(${JSON.stringify(CHURN)}, { eval: true, resourceLimits: prepareThread() }), "exit");
  ${CHURN}`;

test("I14: a thread has a small young generation, and the event loop keeps its large one", async () => {
  const options = [...HEAP_ARGUMENTS, "--input-type=module", "--eval", PROGRAM];
  const { stdout } = await promisify(execFile)(process.execPath, options, { env: {} });
  const [thread, eventLoop] = stdout.trim().split("\n").map(Number);
  assert(thread! <= 8 * MIB, `${thread} bytes`);
  assert.equal(eventLoop, 32 * MIB);
});
