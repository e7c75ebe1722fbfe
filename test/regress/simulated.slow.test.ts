import assert from "node:assert/strict";
import { test } from "node:test";
import { runSeed } from "../sim/run.js";

/**
 * Seeds that once found a bug. After a change of the simulation, a seed gives another run. The text then says which bug
 * to plant in order to find a new seed.
 */
const FOUND: readonly { readonly seed: number; readonly was: string; readonly moves?: true }[] = [
  { seed: 27, was: "a power cut lost the content of a birth file, and the path could never be written again" },
  { seed: 95, was: "a replica that was declared dead while it staged a file answered INTERNAL" },
  { seed: 111, was: "a lost reply to the link of an upload led to INTERNAL" },
  { seed: 1_111_500, was: "a lost answer left one epoch of the index on two servers, and replicas used both" },
  { seed: 9344, was: "a replica that was declared dead while it sealed a content blamed the mount", moves: true },
];

for (const { seed, was, moves } of FOUND)
  test(`simulated, seed ${seed}: ${was}`, async () => {
    process.env.MOVES = moves ? "1" : "0";
    const { violation } = await runSeed(seed);
    assert.equal(violation, undefined);
  });
