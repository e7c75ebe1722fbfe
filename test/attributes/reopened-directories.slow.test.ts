/** An undo does not open a directory in which files stay that came while it was closed. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, statSync, watch, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, jsonLines, safefile, tempDir } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startWorld } from "../support/world.js";
import { shell } from "./samples.js";

const cleanup = Cleanup.of({ after });
const { volume, replica, client } = await startWorld(cleanup);
const options = { address: replica.address, cwd: await tempDir(cleanup) };

const modeOf = (path: string) => statSync(`${volume}/${path}`).mode & 0o777;
const write = (path: string, text: string, labels = {}) => client.write(path, Buffer.from(text), { labels });
const undo = (name: string, code: number, more = "") =>
  exitsWith(code, `undo ${name} --label by=${name} ${more}`.trim(), options);

/** Makes `name/d` with a file of another program, and changes its mode from `before` to `mode`. */
async function close(name: string, mode = 0o700, before = 0o755): Promise<void> {
  shell(volume, `mkdir -p ${name}/d; echo old >${name}/d/old; chmod ${before.toString(8)} ${name}/d`);
  // The closing must fall into a later millisecond than the file.
  const { ctimeMs } = statSync(`${volume}/${name}/d/old`);
  await until(() => Date.now() > ctimeMs + 1);
  await client.changeTree([{ action: "directory", path: `${name}/d`, mode }], { labels: { by: name } });
}

/** The clock that dates files can be a tick of the kernel behind that of the replica. */
async function afterTick(): Promise<void> {
  const nowMs = Date.now();
  await until(() => {
    writeFileSync(`${volume}/tick`, "x");
    return statSync(`${volume}/tick`).ctimeMs > nowMs + 1;
  });
}

test("a directory stays closed after a capture has recorded it and its newer file", async () => {
  await close("captured");
  await afterTick();
  await exitsWith(0, "capture captured", options);
  shell(volume, "echo secret >captured/d/new");
  await exitsWith(0, "capture captured", options);
  shell(volume, "touch captured/d");
  await exitsWith(0, "capture captured", options);
  await undo("captured", 7);
  assert.equal(modeOf("captured/d"), 0o700);
});

for (const [name, change] of Object.entries({
  replaced: (path: string) => write(path, "other", { by: "replaced" }),
  deleted: (path: string) => client.remove(path, { labels: { by: "deleted" } }),
}))
  test(`a directory stays closed if the undo brings back a newer file that was ${name}`, async () => {
    await close(name);
    await write(`${name}/d/new`, "secret");
    await change(`${name}/d/new`);
    assert.match(JSON.stringify(await undo(name, 7, "--dry-run")), /It stays closed/);
    await undo(name, 7);
    assert.equal(readFileSync(`${volume}/${name}/d/new`, "utf8"), "secret");
    assert.equal(modeOf(`${name}/d`), 0o700);
  });

test("a directory opens if the undo brings back only older files, also at its second attempt", async () => {
  await close("again");
  await write("again/d/old", "other", { by: "again" });
  await write("again/d/own", "secret", { by: "again" });
  await undo("again", 0, "--dry-run");
  await write("again/d/new", "secret");
  assert.match(JSON.stringify(await undo("again", 7, "--dry-run")), /It stays closed/);
  await undo("again", 7);
  assert.equal(modeOf("again/d"), 0o700);
  await client.remove("again/d/new");
  await undo("again", 0);
  assert.deepEqual([modeOf("again/d"), readFileSync(`${volume}/again/d/old`, "utf8")], [0o755, "old\n"]);
});

test("a plan leaves a directory closed that got a file after the dry run", async () => {
  await close("planned");
  const { stderr } = await undo("planned", 0, "--dry-run");
  await write("planned/d/new", "secret");
  await exitsWith(7, `apply-plan ${/apply-plan (\w+)/.exec(stderr)?.[1]}`, options);
  assert.equal(modeOf("planned/d"), 0o700);
});

for (const [before, closed, withNewer] of [
  [0o755, 0o500, 0o700],
  [0o555, 0o700, 0o700],
  [0o755, 0o000, 0o700],
] as const) {
  const [from, to] = [before, closed].map((mode) => mode.toString(8));
  test(`the undo of a change from ${from} to ${to} opens the directory`, async () => {
    const name = `plain-${to}`;
    await close(name, closed, before);
    await undo(name, 0, "--dry-run");
    const { stdout } = await undo(name, 0, "--json");
    assert.equal(modeOf(`${name}/d`), before);
    await exitsWith(0, `undo --restore ${jsonLines(stdout).at(-1)?.restoreId}`, options);
    assert.equal(modeOf(`${name}/d`), closed);
    shell(volume, `chmod 700 ${name}/d`);
  });

  test(`the undo of a change from ${from} to ${to} gives rights only to the owner if a file is newer`, async () => {
    const name = `newer-${to}`;
    await close(name, closed, before);
    await afterTick();
    shell(volume, `chmod 700 ${name}/d; echo secret >>${name}/d/old; chmod ${to} ${name}/d`);
    await undo(name, 7);
    assert.equal(modeOf(`${name}/d`), withNewer);
  });
}

test("an undo removes the files of a read-only directory before others can enter it", async (t) => {
  shell(volume, "mkdir -pm 755 order/d");
  const labels = { by: "order" };
  await client.changeTree(
    [
      { action: "write", path: "order/d/key", data: Buffer.from("secret") },
      { action: "directory", path: "order/d", mode: 0o500 },
    ],
    { labels },
  );
  const names: unknown[] = [];
  const watcher = watch(`${volume}/order/d`, (_, changed) => names.push(changed));
  t.after(() => watcher.close());
  await undo("order", 0);
  writeFileSync(`${volume}/order/d/end`, "");
  await until(() => names.includes("end"));
  assert(names.includes("key") && names.lastIndexOf("key") < names.lastIndexOf("d"), names.join());
  assert.deepEqual([modeOf("order/d"), existsSync(`${volume}/order/d/key`)], [0o755, false]);
});

for (const [name, saved, since, code] of [
  ["granted", "true", "setfacl -m u:3000:rx d", 7],
  ["revoked", "setfacl -m u:3000:rx d", "setfacl -b d", 0],
] as const)
  test(`the undo of a restore ${code ? "does not give" : "takes"} back an ACL entry if a file is newer`, async () => {
    shell(volume, `mkdir -pm 750 ${name}/d; cd ${name}; ${saved}`);
    await exitsWith(0, `snapshot create ${name} ${name}`, options);
    shell(`${volume}/${name}`, since);
    const { stdout } = await exitsWith(0, `restore ${name} --snapshot ${name} --json`, options);
    await write(`${name}/d/new`, "secret");
    await exitsWith(code, `undo --restore ${jsonLines(stdout).at(-1)?.restoreId}`, options);
    shell(`${volume}/${name}`, "! getfacl -n d | grep 3000");
  });

test("the undo of a caller leaves a directory closed in which a newer file stays", async () => {
  const since = new Date();
  await close("caller");
  await afterTick();
  shell(volume, "echo secret >caller/d/new");
  await exitsWith(7, `undo caller --identity anonymous --since ${since.toISOString()}`, options);
  assert.equal(modeOf("caller/d"), 0o700);
});

for (const [name, words] of [
  ["removed", "rm -r removed/d"],
  ["moved", "mv moved/d moved/e"],
] as const)
  test(`a directory that was closed and then ${name} comes back closed while it has a newer file`, async () => {
    await close(name);
    await write(`${name}/d/new`, "secret");
    await exitsWith(0, `${words} --label by=${name}`, options);
    assert.match(JSON.stringify(await undo(name, 7, "--dry-run")), /It stays closed/);
    await undo(name, 7);
    assert.deepEqual([modeOf(`${name}/d`), readFileSync(`${volume}/${name}/d/new`, "utf8")], [0o700, "secret"]);
    await client.remove(`${name}/d/new`);
    await undo(name, 0);
    assert.equal(modeOf(`${name}/d`), 0o755);
  });

test("a directory that was closed and then removed comes back open without a newer file", async () => {
  await close("gone");
  await exitsWith(0, "rm -r gone/d --label by=gone", options);
  await undo("gone", 0, "--dry-run");
  await undo("gone", 0);
  assert.deepEqual([modeOf("gone/d"), readFileSync(`${volume}/gone/d/old`, "utf8")], [0o755, "old\n"]);
});

test("a file is not newer because a capture came later, or because its other hard link was replaced", async () => {
  shell(volume, "mkdir -p linked/d; echo old >linked/d/one; ln linked/d/one linked/d/two");
  await exitsWith(0, "capture linked", options);
  await close("linked");
  await exitsWith(0, "capture linked", options);
  await write("linked/d/one", "secret", { by: "linked" });
  await undo("linked", 0);
  assert.equal(modeOf("linked/d"), 0o755);
});

test("a captured file is newer after a write that keeps its size and mtime", async () => {
  await close("hidden");
  await afterTick();
  await exitsWith(0, "capture hidden", options);
  shell(`${volume}/hidden`, "touch -r d/old time; echo key >d/old; touch -r time d/old");
  await undo("hidden", 7);
  assert.equal(modeOf("hidden/d"), 0o700);
});

test("a dry run says if it cannot look into a directory", async () => {
  await close("blind", 0o300);
  assert.match(JSON.stringify(await undo("blind", 0, "--dry-run")), /The dry run cannot look into all of it/);
  await undo("blind", 0);
});

const setMode = (path: string, mode: number, by: string) =>
  client.changeTree([{ action: "directory", path, mode }], { labels: { by } });

for (const [name, words, mode, holder] of [
  ["reopened", "rm reopened/d/new", 0o755, undefined],
  ["remade", "rm -r remade/d", 0o755, undefined],
  ["narrower", "rm -r narrower/d", 0o750, undefined],
  ["swapped", "mv swapped/d swapped/e", 0o755, "swapped/e/new"],
] as const)
  test(`a file from a closed directory does not come back into one that is open now: ${name}`, async () => {
    await close(name);
    await write(`${name}/d/new`, "secret");
    await exitsWith(0, `${words} --label by=${name}`, options);
    await setMode(`${name}/d`, mode, name);
    assert.match(JSON.stringify(await undo(name, 7, "--dry-run")), /d\/new: .*was more closed/);
    await undo(name, 7);
    await undo(name, 7);
    assert.deepEqual([modeOf(`${name}/d`), readdirSync(`${volume}/${name}/d`)], [0o755, ["old"]]);
    if (holder) assert.deepEqual([modeOf(`${name}/e`), readFileSync(`${volume}/${holder}`, "utf8")], [0o700, "secret"]);
    shell(volume, `chmod 700 ${name}/d`);
    await safefile(`undo ${name} --label by=${name}`.split(" "), options);
    assert.deepEqual([modeOf(`${name}/d`), readFileSync(`${volume}/${name}/d/new`, "utf8")], [0o700, "secret"]);
  });

test("a file that came after its directory was opened again comes back", async () => {
  await close("public");
  await setMode("public/d", 0o755, "public");
  await afterTick();
  await write("public/d/new", "public");
  await exitsWith(0, "rm -r public/d --label by=public", options);
  await undo("public", 0);
  assert.deepEqual([modeOf("public/d"), readdirSync(`${volume}/public/d`).sort()], [0o755, ["new", "old"]]);
});

test("a directory that was closed and then removed gets its time back", async () => {
  await close("dated");
  shell(volume, "touch -d @1600000000 dated/d");
  await client.changeTree([{ action: "remove", path: "dated/d", recursive: true }], { labels: { by: "dated" } });
  await undo("dated", 0, "--keep-times");
  assert.equal(statSync(`${volume}/dated/d`).mtimeMs, 1_600_000_000_000);
});

test("the first capture of an old file in a subdirectory does not make it newer", async () => {
  shell(volume, "mkdir -p first/d/inner; echo old >first/d/inner/old");
  await close("first");
  await afterTick();
  await write("first/d/inner/own", "secret", { by: "first" });
  await exitsWith(0, "capture first", options);
  await undo("first", 0);
  assert.equal(modeOf("first/d"), 0o755);
});
