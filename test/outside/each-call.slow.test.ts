import assert from "node:assert/strict";
import { test } from "node:test";
import { CHANGES, runAtEachCall } from "./each-call.js";

for (const kind of ["local", "network", "hidden"] as const)
  for (const name of kind === "hidden" ? ["a write", "a transaction"] : Object.keys(CHANGES))
    test(`I4: ${name} on a ${kind} volume keeps what another program writes before any of its calls`, async (t) => {
      const places = await runAtEachCall(t, kind, name);
      assert.ok(Object.keys(places).length > 0);
      t.diagnostic(JSON.stringify(places));
    });
