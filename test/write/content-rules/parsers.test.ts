import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { work } from "../../../services/admission/work.js";
import { schema } from "../../../services/config/config.js";
import { Parsers } from "../../../services/write/content-rules/parsers.js";

/** The default pool. A job is named "IDENTITY SIZE NUMBER", and holds its parser until it is ended. */
function pool() {
  const parsers = new Parsers(schema.parse({}));
  const running = new Map<string, () => void>();
  const settled = () => turn().then(() => [...running.keys()]);
  const add = (name: string, signal = new AbortController().signal) => {
    const [identity = "", size] = name.split(" ");
    const job = () => new Promise<void>((resolve) => running.set(name, resolve));
    return parsers.use(job, { identity, signal }, size === "small");
  };
  return {
    add,
    /** Each returns the jobs that run afterwards. */
    start(...names: string[]): Promise<string[]> {
      for (const name of names) void add(name);
      return settled();
    },
    end(name: string): Promise<string[]> {
      running.get(name)?.();
      running.delete(name);
      return settled();
    },
  };
}

test("a lone caller gets all parsers, and another caller's small file does not wait for them", async () => {
  const { start, end } = pool();
  const large = ["lab large 1", "lab large 2"];
  assert.deepEqual(await start(...large, "lab large 3", "lab small 1"), large);
  assert.deepEqual(await start("bank large 1", "bank small 1"), [...large, "bank small 1"]);
  assert.deepEqual(await end("bank small 1"), large);
});

test("callers take turns, and small files do not keep a large one out", async () => {
  const { start, end } = pool();
  await start("lab large 1", "lab large 2", "lab large 3", "lab large 4", "bank large 1");
  await start("bank small 1", "bank small 2", "bank small 3", "shop small 1");
  assert.deepEqual(await end("lab large 1"), ["lab large 2", "bank small 1", "lab large 3"]);
  assert.deepEqual(await end("bank small 1"), ["lab large 2", "lab large 3", "bank small 2"]);
  assert.deepEqual(await end("bank small 2"), ["lab large 2", "lab large 3", "shop small 1"]);
  assert.deepEqual(await end("lab large 2"), ["lab large 3", "shop small 1", "bank large 1"]);
});

test("among callers without a name, small files pass large ones, too", async () => {
  assert.deepEqual(await pool().start(" large 1", " large 2", " large 3", " small 1"), [
    " large 1",
    " large 2",
    " small 1",
  ]);
});

test("a caller that has gone gets no parser", async () => {
  const { add, start, end } = pool();
  await start("lab large 1", "lab large 2", "bank small 1");
  const gone = new AbortController();
  const waiting = add("shop small 1", gone.signal);
  gone.abort();
  await assert.rejects(waiting, { name: "AbortError" });
  await end("bank small 1");
  assert.deepEqual(await end("lab large 1"), ["lab large 2"]);
});

test("the time in a parser counts for the caller, and the wait for one does not", async (t) => {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const charges = t.mock.method(work, "charge").mock;
  const { start, end } = pool();
  await start("lab large 1", "lab large 2", "bank large 1");
  nowMs = 5;
  await end("lab large 1");
  nowMs = 7;
  await end("bank large 1");
  assert.deepEqual(
    charges.calls.map((call) => call.arguments.join(" ")),
    ["lab 5000", "bank 2000"],
  );
});
