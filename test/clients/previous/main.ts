/** Records what a released version answers: `node dist/test/clients/previous/main.js VERSION BUILT_CHECKOUT`. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { relative } from "node:path";
import { ROOT } from "../../../scripts/packages/contents.js";
import { Cleanup } from "../../support/cleanup.js";
import { runScript, VERSIONS } from "./script.js";

const version = VERSIONS.find((each) => each === process.argv[2]);
const checkout = process.argv[3];
assert(version && checkout, `Name one of the versions ${VERSIONS.join(", ")}, and a built checkout of it.`);

async function command(args: string[], env: Record<string, string>) {
  const program = `${checkout}/node_modules/.bin/safefile`;
  const run = spawnSync(process.execPath, [program, ...args], { env: { ...process.env, ...env }, encoding: "utf8" });
  return { ...run, code: run.status };
}

const cleanup = new Cleanup();
try {
  const facts = await runScript(
    cleanup,
    version,
    command,
    relative(`${ROOT}/dist`, `${checkout}/dist/services/main.js`),
  );
  const rows = [...facts].map(([line, found]) => `${[line, ...found].join("\t")}\n`);
  writeFileSync(`${ROOT}/test/clients/previous/${version}.tsv`, rows.join(""));
} finally {
  await cleanup.end();
}
