import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import path from "node:path";
import { test } from "node:test";

test("all promises hold in simulations in which every replica compacts and retires batons", {
  timeout: 600_000,
}, () => {
  const env = { ...process.env, COMPACT: "1", SEEDS: "10" };
  const printed = execFileSync(process.execPath, [path.join(import.meta.dirname, "../sim/main.js")], {
    env,
    encoding: "utf8",
  });
  assert.match(printed, /baton retired.*cold path hot again.*pack begun.*violations: none/s);
});
