import assert from "node:assert/strict";
import { test } from "node:test";
import { CommitSpace } from "./commit-space.js";
import { PLANTS, type Plant } from "./plants.js";
import { SCENARIO_NAMES, scenario } from "./scenarios.js";
import { search } from "./search.js";

/** The large scenarios are searched only in part here. `make model` searches them completely. */
const SECONDS_MAX = 5;

for (const name of SCENARIO_NAMES)
  test(`the commit protocol keeps its promises: ${name}`, () => {
    const { violation, states } = search(new CommitSpace(scenario(name), undefined), { timeMsMax: SECONDS_MAX * 1000 });
    assert.equal(violation, undefined);
    assert.ok(states > 40, `only ${states} states`);
  });

for (const [plant, { fault, foundIn }] of Object.entries(PLANTS))
  test(`the model finds a broken promise when ${fault}`, () => {
    const { violation } = search(new CommitSpace(scenario(foundIn, plant as Plant), plant as Plant), {
      timeMsMax: 60_000,
    });
    assert.ok(violation, `nothing is broken in "${foundIn}"`);
  });
