import assert from "node:assert/strict";
import { test } from "node:test";
import { casesOf } from "../support/seed.js";
import { CHANGES, type Kind, runAtEachCall } from "./each-call.js";
import { saveByRename } from "./programs.js";

/** These take three quarters of the time, so a run of CI has one of them on each kind of volume. */
const LARGE = Object.keys(CHANGES).filter((name) => name.includes("large transaction"));
const SMALL = Object.keys(CHANGES).filter((name) => !LARGE.includes(name));

const NAMES: Record<Kind, readonly string[]> = {
  local: [...SMALL, ...casesOf(LARGE, LARGE.length)],
  network: [...SMALL, ...casesOf(LARGE, LARGE.length, 1)],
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

for (const name of NAMES.local)
  test(`I4: ${name} keeps a file that an editor saves by rename before any of its calls`, async (t) => {
    const places = await runAtEachCall(t, "local", name, { "saves by rename": saveByRename });
    assert.ok(Object.keys(places).length > 0);
  });
