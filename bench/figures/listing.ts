import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { startSafefile } from "../contenders/safefile.js";
import type { Measure } from "./figure.js";

const ENTRIES = 100_000;
const COMMAND = fileURLToPath(new URL("../../../clients/cli/bundle/safefile.cjs", import.meta.url));

async function secondsOf(program: string, ...words: string[]): Promise<number> {
  const startMs = performance.now();
  const { stdout } = await promisify(execFile)(program, words, { maxBuffer: 256 * ENTRIES });
  assert(stdout.split("\n").length > ENTRIES, `${program} has left entries out`);
  return (performance.now() - startMs) / 1000;
}

/** One large directory that another program has filled, listed by the command and by `ls -l`. */
export const listing: Measure = async (cleanup, directory) => {
  const { volume, replicas } = await startSafefile({ cleanup, directory }, 1);
  mkdirSync(`${volume}/many`);
  for (let at = 0; at < ENTRIES; at++) writeFileSync(`${volume}/many/${at}.txt`, "");
  const plain = await secondsOf("ls", "-l", `${volume}/many`);
  const ours = await secondsOf(process.execPath, COMMAND, "--address", `${replicas[0]?.address}`, "ls", "many");
  const what = `\`safefile ls\` of ${ENTRIES.toLocaleString("en")} files without a history, to \`ls -l\``;
  const value = `${(ours / plain).toFixed(1)} × (${ours.toFixed(1)} s, ${plain.toFixed(1)} s)`;
  return [{ what, value }];
};
