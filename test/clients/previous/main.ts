/** Records what a release answers: `node dist/test/clients/previous/main.js BUILT_CHECKOUT`. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { relative } from "node:path";
import { ROOT } from "../../../scripts/packages/contents.js";
import { Cleanup } from "../../support/cleanup.js";
import { RECORD, runScript } from "./script.js";

const checkout = process.argv[2];
assert(checkout, "Name a built checkout of the release.");

async function command(args: string[], env: Record<string, string>) {
  const program = `${checkout}/node_modules/.bin/safefile`;
  const run = spawnSync(process.execPath, [program, ...args], { env: { ...process.env, ...env }, encoding: "utf8" });
  return { ...run, code: run.status };
}

const cleanup = new Cleanup();
try {
  const facts = await runScript(cleanup, command, relative(`${ROOT}/dist`, `${checkout}/dist/services/main.js`));
  const rows = [...facts].map(([line, found]) => `${[line, ...found].join("\t")}\n`);
  writeFileSync(RECORD, rows.join(""));
} finally {
  await cleanup.end();
}
