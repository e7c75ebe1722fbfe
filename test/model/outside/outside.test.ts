import assert from "node:assert/strict";
import { test } from "node:test";
import { search } from "../search.js";
import { RIGHTS_PLANTS, RIGHTS_SCENARIOS, type RightsPlant, RightsSpace } from "./rights-space.js";
import { OUTSIDE_PLANTS, OUTSIDE_SCENARIOS, type OutsidePlant } from "./scenarios.js";
import { OutsideSpace } from "./space.js";

test("I4: in no order of steps does a change lose a write of another program", () => {
  for (const [name, scenario] of Object.entries(OUTSIDE_SCENARIOS))
    assert.deepEqual(search(new OutsideSpace(scenario)).violation, undefined, name);
  for (const [plant, foundIn] of Object.entries(OUTSIDE_PLANTS))
    assert.ok(search(new OutsideSpace(OUTSIDE_SCENARIOS[foundIn], plant as OutsidePlant)).violation, plant);
});

test("I3: in no order of steps does a late replica leave older rights", () => {
  for (const [name, scenario] of Object.entries(RIGHTS_SCENARIOS))
    assert.deepEqual(search(new RightsSpace(scenario)).violation, undefined, name);
  for (const [plant, foundIn] of Object.entries(RIGHTS_PLANTS))
    assert.ok(search(new RightsSpace(RIGHTS_SCENARIOS[foundIn], plant as RightsPlant)).violation, plant);
});
