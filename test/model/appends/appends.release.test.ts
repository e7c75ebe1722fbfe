import assert from "node:assert/strict";
import { test } from "node:test";
import { search } from "../search.js";
import { APPEND_PLANTS, APPEND_SCENARIOS, type AppendPlant } from "./scenarios.js";
import { AppendSpace } from "./space.js";

for (const [name, scenario] of Object.entries(APPEND_SCENARIOS))
  test(`appends in place keep their promises: ${name}`, (t) => {
    const { violation, states } = search(new AppendSpace(scenario));
    assert.deepEqual(violation, undefined);
    t.diagnostic(`${states} states`);
  });

for (const [plant, foundIn] of Object.entries(APPEND_PLANTS))
  test(`the model of appends finds the mistake "${plant}"`, () => {
    assert.ok(search(new AppendSpace(APPEND_SCENARIOS[foundIn], plant as AppendPlant)).violation);
  });
