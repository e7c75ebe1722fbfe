import assert from "node:assert/strict";
import { test } from "node:test";
import { CHANGES, type Kind, runAtEachCall } from "./each-call.js";

const NAMES: Record<Kind, readonly string[]> = {
  local: Object.keys(CHANGES),
  network: Object.keys(CHANGES),
  hidden: ["a write", "a transaction"],
  plain: ["a new file", "a new file in a transaction"],
};

for (const kind of Object.keys(NAMES) as Kind[])
  for (const name of NAMES[kind])
    test(`I4: ${name} on a ${kind} volume keeps what another program writes before any of its calls`, async (t) => {
      const places = await runAtEachCall(t, kind, name);
      assert.ok(Object.keys(places).length > 0);
      t.diagnostic(JSON.stringify(places));
    });
