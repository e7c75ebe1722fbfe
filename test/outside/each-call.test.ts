import assert from "node:assert/strict";
import { test } from "node:test";
import { runAtEachCall } from "./each-call.js";
import { saveByRename } from "./programs.js";

for (const name of ["a write", "a deletion", "a transaction"])
  test(`I4: ${name} keeps what another program writes before any of its calls`, async (t) => {
    assert.deepEqual(Object.keys(await runAtEachCall(t, "local", name)).sort(), ["history", "incident", "live"]);
  });

for (const name of ["a write", "a transaction"])
  test(`I4: ${name} keeps a file that an editor saves by rename before any of its calls`, async (t) => {
    const places = await runAtEachCall(t, "local", name, { "saves by rename": saveByRename });
    assert.deepEqual(Object.keys(places).sort(), ["history", "incident", "live"]);
  });
