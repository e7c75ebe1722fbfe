/** Files that only their directory's mode keeps private stay private when they come into an existing directory. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, statSync, watch, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, jsonLines, tempDir } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startWorld } from "../support/world.js";
import { shell } from "./samples.js";

const cleanup = Cleanup.of({ after });
const { volume, replica, client } = await startWorld(cleanup);
const options = { address: replica.address, cwd: await tempDir(cleanup) };

/** For each directory: its mode in the source, at the target before, and at the target afterwards. */
const MODES = {
  ".": ["700", "755", "755"],
  private: ["700", "755", "700"],
  "private/inner": ["755", "755", "755"],
  team: ["750", "3775", "3770"],
  unlisted: ["711", "755", "711"],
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
    assert.match(stdout + stderr, /to\/private\b.*the job must close it/);
    assert.match(stdout + stderr, /It is the target, so it keeps its mode/);
    assert.deepEqual(modesAt(`${name}/to`), column(2));
    for (const directory of Object.keys(MODES))
      for (const [file, text] of Object.entries({ key: "secret\n", own: "own\n" }))
        assert.equal(readFileSync(`${volume}/${name}/to/${directory}/${file}`, "utf8"), text);
    if (!canUndo) return;
    await exitsWith(0, `undo --restore ${jsonLines(stdout).at(-1)?.restoreId}`, options);
    assert.deepEqual(modesAt(`${name}/to`), column(1));
  });

for (const [name, fill] of Object.entries({
  merge: () => exitsWith(0, "cp -r first-merge/from first-merge/to --in-batches --merge", options),
  transaction: () =>
    client.changeTree([
      { action: "write", path: "first-transaction/to/private/key", data: Buffer.from("secret") },
      { action: "directory", path: "first-transaction/to/private", mode: 0o700 },
    ]),
}))
  test(`a ${name} closes a directory before its files appear`, async (t) => {
    await prepare(`first-${name}`);
    const directory = `${volume}/first-${name}/to/private`;
    const names: unknown[] = [];
    const watcher = watch(directory, (_, changed) => names.push(changed));
    t.after(() => watcher.close());
    await fill();
    writeFileSync(`${directory}/end`, "");
    await until(() => names.includes("end"));
    // A chmod of the watched directory is reported under its own name.
    assert(names.includes("private") && names.lastIndexOf("private") < names.indexOf("key"), names.join());
    assert.equal(statSync(directory).mode & 0o777, 0o700);
  });

test("a restore closes only the directories that get files, also if it does not select them", async () => {
  await prepare("some");
  await exitsWith(0, "restore some/from --snapshot some --to some/to --include private/inner/key", options);
  assert.deepEqual(modesAt("some/to"), column(1).with(1, "700"));
});

test("an import names its target if a stripped directory was more closed", async () => {
  await prepare("stripped");
  shell(options.cwd, `tar cf private.tar -C ${volume}/stripped/from private`);
  const { stderr } = await exitsWith(0, "import private.tar stripped/to --strip-components 1", options);
  assert.match(stderr, /stripped\/to: .*It is the target/);
});

for (const [name, words] of [
  ["restored", "restore restored/from --snapshot restored --to restored/to"],
  ["merged", "cp -r merged/from merged/to --in-batches --merge"],
] as const)
  test(`the group bits of a ${name} directory count only if both have the same ACL`, async () => {
    const names = ["source", "target", "both"];
    shell(volume, `for d in ${name}/{from,to}/{${names}}; do mkdir -pm 750 $d; done`);
    shell(`${volume}/${name}`, `touch from/{${names}}/key; setfacl -m u:3000:rx from/source to/target {from,to}/both`);
    await exitsWith(0, `snapshot create ${name}/from ${name}`, options);
    await exitsWith(0, words, options);
    const modes = names.map((each) => statSync(`${volume}/${name}/to/${each}`).mode & 0o777);
    assert.deepEqual(modes, [0o700, 0o700, 0o750]);
  });

const modeOf = (path: string) => statSync(`${volume}/${path}`).mode & 0o777;

for (const [name, change, words] of [
  ["excluded", "true", "--exclude /excluded/to/private/key"],
  ["edited", "echo more >>private/key", ""],
  ["added", "echo secret >private/inner/new", ""],
  [
    "unlistable",
    `cd private; for i in {1..9}; do mkdir ${"d".repeat(250)}; cd ${"d".repeat(250)}; done; echo secret >new`,
    "",
  ],
] as const)
  test(`an undo leaves a directory closed in which an ${name} file stays`, async () => {
    await prepare(name);
    const { stdout } = await exitsWith(0, `restore ${name}/from --snapshot ${name} --to ${name}/to --json`, options);
    shell(`${volume}/${name}/to`, change);
    const undone = await exitsWith(7, `undo --restore ${jsonLines(stdout).at(-1)?.restoreId} ${words}`.trim(), options);
    assert.match(undone.stdout + undone.stderr, /to\/private\b.*It stays closed/);
    assert.deepEqual([modeOf(`${name}/to/private`), modeOf(`${name}/to/unlisted`)], [0o700, 0o755]);
  });

for (const [name, change, words] of [
  ["untouched", "true", ""],
  ["excluded", "true", "--exclude key"],
  ["added", "echo secret >private/new", ""],
] as const)
  test(`the undo of a merge ${name === "untouched" ? "opens" : "does not open"} a directory with ${name} files`, async () => {
    const top = `merge-${name}`;
    await prepare(top);
    const { stdout, stderr } = await exitsWith(0, `cp -r ${top}/from ${top}/to --in-batches --merge`, options);
    shell(`${volume}/${top}/to`, change);
    const [label] = /tree-job=\w+/.exec(stdout + stderr) ?? assert.fail(stdout + stderr);
    const [code, mode] = name === "untouched" ? [0, 0o755] : [7, 0o700];
    await exitsWith(code, `undo ${top} --label ${label} ${words}`.trim(), options);
    assert.equal(modeOf(`${top}/to/private`), mode);
  });

for (const [name, before, between, isWithheld] of [
  ["made", "rm -r to", "mkdir -pm 755 to/private", true],
  ["opened", "chmod 700 to/private", "chmod 755 to/private", true],
  ["untouched", "rm -r to", "true", false],
] as const)
  test(`a plan ${isWithheld ? "withholds" : "restores"} the files of a directory that was ${name} since`, async () => {
    await prepare(name);
    shell(`${volume}/${name}`, before);
    const planned = await exitsWith(0, `restore ${name}/from --snapshot ${name} --to ${name}/to --dry-run`, options);
    shell(`${volume}/${name}`, between);
    await exitsWith(isWithheld ? 7 : 0, `apply-plan ${/apply-plan (\w+)/.exec(planned.stderr)?.[1]}`, options);
    const found = ["private/key", "private/inner/key", "team/key"].map((each) =>
      existsSync(`${volume}/${name}/to/${each}`),
    );
    assert.deepEqual(found, [!isWithheld, !isWithheld, true]);
  });

for (const [name, words] of [
  ["denied", "restore denied/from --snapshot denied --to denied/to"],
  ["denied-merge", "cp -r denied-merge/from denied-merge/to --in-batches --merge"],
] as const)
  test(`a user whom the ACL of the source shuts out stays out: ${words.split(" ")[0]}`, async () => {
    shell(volume, `for d in ${name}/{from,to}/{source,both}; do mkdir -pm 755 $d; done`);
    shell(`${volume}/${name}`, "touch from/{source,both}/key; setfacl -m u:3000:--- from/source {from,to}/both");
    await exitsWith(0, `snapshot create ${name}/from ${name}`, options);
    await exitsWith(0, words, options);
    assert.deepEqual([modeOf(`${name}/to/source`), modeOf(`${name}/to/both`)], [0o700, 0o755]);
  });
