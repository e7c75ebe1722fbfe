import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import path from "node:path";
import { test } from "node:test";
import { FIRST_SEED } from "../support/seed.js";

const SEEDS = process.env.SAFEFILE_TEST_MEETINGS ?? "8";

test(`long calls that meet always get on, in ${SEEDS} simulated runs`, (t) => {
  // In another process, because the hooks of the test runner make each await many times slower.
  const options = { env: { ...process.env, SEEDS, FROM: String(FIRST_SEED) }, encoding: "utf8" } as const;
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [path.join(import.meta.dirname, "meetings.js")],
    options,
  );
  assert.equal(status, 0, stdout + stderr);
  t.diagnostic(stdout.trim());
});
