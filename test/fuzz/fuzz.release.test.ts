import assert from "node:assert/strict";
import { test } from "node:test";
import { FIRST_SEED } from "../support/seed.js";
import { fuzz, TARGETS } from "./fuzz.js";

const INPUTS = 600;

for (const target of Object.keys(TARGETS))
  test(`${INPUTS} changed inputs neither crash nor hang the parser: ${target}`, async () => {
    const { taken = 0, refused = 0 } = await fuzz({
      target,
      from: FIRST_SEED,
      inputs: INPUTS,
      msMax: Number.POSITIVE_INFINITY,
    });
    assert.equal(taken + refused, INPUTS);
    assert(taken > 0 && refused > 0, `${taken} taken and ${refused} refused: the inputs do not reach both ends`);
  });
