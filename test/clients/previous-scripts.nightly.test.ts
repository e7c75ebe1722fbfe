/** The record in previous/ has what the command and the server of the last release answered to one script. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { runHere } from "./in-process.js";
import { holds, RECORD, runScript } from "./previous/script.js";

test("a script gets the exit codes and JSON fields of the last release", async (t) => {
  const present = await runScript(Cleanup.of(t), runHere);
  const missing: string[] = [];
  for (const row of readFileSync(RECORD, "utf8").trim().split("\n")) {
    const [line = "", ...facts] = row.split("\t");
    const lost = facts.filter((fact) => !holds(fact, present.get(line) ?? new Set()));
    if (lost.length > 0) missing.push(`${line}: ${lost.join(" ")}`);
  }
  assert.deepEqual(missing, []);
});
