import assert from "node:assert/strict";
import { test } from "node:test";
import { spelled } from "../../model/paths/spelling.js";
import { Globs } from "./globs.js";

test("a content rule covers all normal forms of a name, and any bytes under a wildcard", () => {
  const globs = new Globs(["caf\u00e9/?.json", "the�CC81�"], []);
  for (const raw of ["cafe\u0301/a.json", "caf\u00e9/\n.json", "caf\u00e9/\udce9.json", "th\u00e9/a"])
    assert.ok(globs.select(spelled(raw)), raw);
  assert.ok(!globs.select("cafe/a.json"));
});
