import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import type { SafefileError } from "@safefile/client";
import { drawFor } from "../../services/admission/call-memory.js";
import { OWN_WORK, type Permit } from "../../services/admission/shares.js";
import { memory } from "../../services/memory/budget.js";
import { CALLS } from "../../services/memory/consumers.js";
import { governorOf } from "../../services/memory/governor.js";
import { until } from "../../services/model/async/waiting.js";
import { TREE_PATHS_MAX } from "../../services/model/large-change.js";
import { Loads } from "../../services/trees/loads.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";
import { worldOn } from "../support/world.js";

const MIB = 2 ** 20;
const TOO_LARGE = /over the limit of \d+ MiB of memory.*Nothing was changed; do it in smaller parts.*memoryBytesMax/;
const FULL = /limit of \d+ KiB of memory for calls.*Nothing was changed; try again shortly.*memoryBytesMax/;

function transactionOf(paths: number): Disposable {
  using stack = new DisposableStack();
  const load = stack.use(new Loads().begin(OWN_WORK));
  for (let at = 0; at < paths; at++) load.add("path");
  return stack.move();
}

test("I14: the largest transaction fits the default budget beside background work, and a smaller budget refuses it", () => {
  memory.bytesMax = 512 * MIB;
  {
    using _step = memory.draw("compaction");
    using _largest = transactionOf(TREE_PATHS_MAX);
    assert(!memory.hasSpace("compaction"));
    assert.throws(() => transactionOf(TREE_PATHS_MAX / 2), FULL);
  }
  memory.bytesMax = 256 * MIB;
  assert.throws(() => transactionOf(TREE_PATHS_MAX), TOO_LARGE);
  assert.equal(memory.freeBytes, memory.availableBytes);
});

test("I14: an identity that has taken all memory for calls does not shut out another", () => {
  memory.bytesMax = 256 * MIB;
  const [greedy, other] = ["greedy", "other"].map((identity) => ({ identity }) as Permit) as [Permit, Permit];
  using _all = drawFor(greedy, "writes", memory.callBytesMax);
  assert.throws(() => drawFor(greedy, "writes", MIB), FULL);
  using _some = drawFor(other, "writes", MIB);
});

test("I14: no kind of call exceeds the budget, whether that is set or not", () => {
  for (const setting of [undefined, 512 * MIB]) {
    governorOf(memory, setting, () => undefined);
    for (const name of Object.keys(CALLS) as (keyof typeof CALLS)[])
      assert.throws(() => drawFor(OWN_WORK, name, memory.availableBytes / CALLS[name].unitBytes), TOO_LARGE, name);
  }
  assert.equal(memory.freeBytes, memory.availableBytes);
});

test("I14: at a replica's limit a diff is refused, an upload waits for its turn, and small calls go on", async (t) => {
  // Calls then have 56 MiB, and each upload counts 21.
  const env = { SAFEFILE_RECEIVE_WINDOW_BYTES: `${12 * MIB}` };
  const cleanup = Cleanup.of(t);
  const { client } = await worldOn(cleanup, await tempVolume(cleanup), { env, main: "test/memory/small-replica.js" });
  for (const text of ["one\n", "two\n"]) {
    await client.upload("large", Buffer.alloc(8 * MIB, `${text.repeat(1_000)}`));
    await client.write("medium", Buffer.alloc(MIB, "same\n".padStart(1_024)).fill(text, 0, 4));
  }
  await assert.rejects(client.diff("large"), TOO_LARGE);

  const sources = [new PassThrough(), new PassThrough(), new PassThrough()] as const;
  const ended: number[] = [];
  const upload = async (at: 0 | 1 | 2) => ended.push(await client.upload(`up-${at}`, sources[at]).then(() => at));
  for (const source of sources) source.write(Buffer.alloc(2 * MIB));
  const uploads = [upload(0), upload(1)];
  const refusalOfDiff = () =>
    client.diff("medium").then(
      () => undefined,
      (error: SafefileError) => error,
    );
  assert.match((await until({ msMax: 20_000, pauseMs: 200 }, refusalOfDiff))?.message ?? "", FULL);

  sources[2].end();
  uploads.push(upload(2));
  for (let at = 0; at < 20; at++) await client.write("small", `${at}`);
  assert.deepEqual(ended, []);
  for (const source of sources) source.end();
  await Promise.all(uploads);
  assert.equal(await refusalOfDiff(), undefined);
});
