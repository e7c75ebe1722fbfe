import assert from "node:assert/strict";
import { test } from "node:test";
import { Reasons } from "./reasons.js";

test("a folded reason that names its path is shown for the first path", () => {
  const reasons = new Reasons("");
  for (const path of ["$&", "b", "c", "d"]) {
    reasons.add(path, `${path} is locked.`);
    reasons.add(path, "The volume is full.");
  }
  assert.deepEqual(reasons.lines, [
    "4 paths ($&, b, c, …; --json lists all), such as: $& is locked.",
    "4 paths ($&, b, c, …; --json lists all): The volume is full.",
  ]);
});
