import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../crash/cluster.js";
import { RETIRING } from "../crash/resting.js";
import { Cleanup } from "../support/cleanup.js";
import { isSerializable } from "./serializable.js";
import { runTransfers } from "./transfers.js";

const COUNT = Number(process.env.SAFEFILE_TEST_TRANSFERS || 30);

test("I23: during transfers at two replicas, reads are linearizable, and each state has the same total", async (t) => {
  const { clients } = await Cluster.start(Cleanup.of(t), 2, RETIRING);
  const { problems, summary } = await runTransfers(clients, COUNT, 60_000);
  t.diagnostic(summary);
  assert.deepEqual(problems, []);
});

test("the checker finds a stale read, and two reads that disagree on the order of two transactions", () => {
  const transfers = new Map(
    Object.entries({ o: { start: 0, end: 1 }, a: { start: 4, end: 9 }, b: { start: 4, end: 9 } }),
  );
  const read = (start: number, writers: string) => ({
    start,
    end: start + 1,
    accounts: [...writers].map((transfer) => ({ transfer, revision: transfer === "o" ? 1 : 2 })),
  });
  const fine = [read(2, "oo"), read(5, "ao"), read(20, "ab")];
  assert(isSerializable(fine, transfers));
  for (const wrong of [read(10, "ao"), read(5, "ob"), read(7, "oo"), read(2, "ao")])
    assert(!isSerializable([...fine, wrong], transfers));
});
