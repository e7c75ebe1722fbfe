import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { SHARE_ROWS } from "../../bench/share/rows.js";
import { Share } from "../../bench/share/share.js";
import { treeFiguresOf } from "../../scripts/docs/tree-figures.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";

async function figuresOf(name: string, variables: Record<string, string>): Promise<string> {
  const env = { ...process.env, ROUNDS: "1", RESTIC: "0", RECORD: "0", ...variables };
  const main = `${import.meta.dirname}/../../bench/${name}/main.js`;
  return treeFiguresOf((await promisify(execFile)(process.execPath, [main], { env })).stdout);
}

test("the check of the share notices damage", async (t) => {
  const share = new Share(await tempDir(Cleanup.of(t)), 150);
  share.write();
  share.check();
  share.damage();
  assert.throws(() => share.check(), /has other bytes/);
});

test("each row of the share runs, and reaches the performance page", async () => {
  const figures = await figuresOf("share", { FILES: "200", ROWS: `${Object.keys(SHARE_ROWS)}` });
  for (const title of Object.values(SHARE_ROWS)) assert(figures.includes(`|${title}|`), title);
  assert.match(figures, /\|200 files.*\|peak memory\|\d+ MiB/s);
});

test("the photos reach the performance page", async () => {
  assert.match(await figuresOf("trees", { TREE: "photos", FILES: "3" }), /\|3 photos.*\|first snapshot\|[\d.]+ s/s);
});
