/** The files in previous/ have what the command and the server of each release answered to one script. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { ROOT } from "../../scripts/packages/contents.js";
import { COMMITS } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { runHere } from "./in-process.js";
import { holds, runScript, VERSIONS } from "./previous/script.js";

test("a script gets the exit codes and JSON fields of each released version", async (t) => {
  // The script of each version begins with that of the one before, so one run serves all.
  const present = await runScript(Cleanup.of(t), VERSIONS.at(-1)!, runHere);
  const missing: string[] = [];
  for (const version of Object.keys(COMMITS))
    for (const row of readFileSync(`${ROOT}/test/clients/previous/${version}.tsv`, "utf8").trim().split("\n")) {
      const [line = "", ...facts] = row.split("\t");
      const lost = facts.filter((fact) => !holds(fact, present.get(line) ?? new Set()));
      if (lost.length > 0) missing.push(`${version}, ${line}: ${lost.join(" ")}`);
    }
  assert.deepEqual(missing, []);
});
