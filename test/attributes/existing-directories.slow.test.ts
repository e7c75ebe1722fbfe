/** Files that only their directory's mode keeps private stay private when they come into an existing directory. */
import assert from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { after, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, jsonLines, tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";
import { shell } from "./samples.js";

const cleanup = Cleanup.of({ after });
const { volume, replica } = await startWorld(cleanup);
const options = { address: replica.address, cwd: await tempDir(cleanup) };

/** For each directory: its mode in the source, at the target before, and at the target afterwards. */
const MODES = {
  ".": ["700", "755", "755"],
  private: ["700", "755", "700"],
  "private/inner": ["755", "755", "755"],
  team: ["750", "3775", "3770"],
  unlisted: ["711", "755", "755"],
  closed: ["755", "700", "700"],
};
const modesAt = (root: string) =>
  Object.keys(MODES).map((name) => (statSync(`${volume}/${root}/${name}`).mode & 0o7777).toString(8));
const column = (at: number) => Object.values(MODES).map((modes) => modes[at]);

async function prepare(name: string): Promise<void> {
  for (const [directory, [source, before]] of Object.entries(MODES)) {
    const [from, to] = [`${name}/from/${directory}`, `${name}/to/${directory}`];
    shell(volume, `mkdir -p ${from} ${to}; echo secret >${from}/key; echo own >${to}/own`);
    shell(volume, `chmod 00${source} ${from}; chmod 00${before} ${to}`);
  }
  await exitsWith(0, `snapshot create ${name}/from ${name}`, options);
  shell(options.cwd, `tar cf ${name}.tar -C ${volume}/${name}/from .`);
}

for (const [name, words, canUndo] of [
  ["import", "import import.tar import/to", true],
  ["restore", "restore restore/from --snapshot restore --to restore/to", true],
  ["copy", "cp -r copy/from copy/to --in-batches --merge", false],
  ["move", "mv move/from move/to --in-batches --merge", false],
] as const)
  test(`${name} closes an existing directory below its target as far as the source was closed`, async () => {
    await prepare(name);
    const { stdout, stderr } = await exitsWith(0, `${words} --json`, options);
    assert.match(stdout + stderr, /to\/private\b.*existed already, and more users could enter it/);
    assert.deepEqual(modesAt(`${name}/to`), column(2));
    for (const directory of Object.keys(MODES))
      for (const [file, text] of Object.entries({ key: "secret\n", own: "own\n" }))
        assert.equal(readFileSync(`${volume}/${name}/to/${directory}/${file}`, "utf8"), text);
    if (!canUndo) return;
    await exitsWith(0, `undo --restore ${jsonLines(stdout).at(-1)?.restoreId}`, options);
    assert.deepEqual(modesAt(`${name}/to`), column(1));
  });

test("an import names a target that stays more open than its source", async () => {
  await prepare("named");
  const { stdout, stderr } = await exitsWith(0, "import named.tar named/to", options);
  assert.match(stdout + stderr, /named\/to[^/].*Use chmod to close it/);
});
