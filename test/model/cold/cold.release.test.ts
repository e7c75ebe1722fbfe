import assert from "node:assert/strict";
import { test } from "node:test";
import { search } from "../search.js";
import { COLD_PLANTS, type ColdPlant } from "./plants.js";
import { COLD_SCENARIOS } from "./scenarios.js";
import { ColdSpace } from "./space.js";

/** The large scenarios are searched only in part here. `make model` searches them completely. */
const statesMax = 15_000;

for (const [name, scenario] of Object.entries(COLD_SCENARIOS))
  test(`cold paths keep their promises: ${name}`, () => {
    const space = new ColdSpace(scenario, undefined);
    const { violation, states, isComplete } = search(space, { statesMax });
    assert.equal(violation, undefined);
    assert.ok(states > 400, `only ${states} states`);
    if (isComplete) assert.deepEqual(space.missed, []);
  });

for (const [plant, { fault, foundIn }] of Object.entries(COLD_PLANTS))
  test(`the model of cold paths finds a broken promise when ${fault}`, () => {
    const { violation } = search(new ColdSpace(COLD_SCENARIOS[foundIn], plant as ColdPlant));
    assert.ok(violation, `nothing is broken in "${foundIn}"`);
  });
