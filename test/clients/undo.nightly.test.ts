import assert from "node:assert/strict";
import { mkdir, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RecoveryService, SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { type CliRun, jsonLines, safefile, tempDir } from "../support/cli.js";
import { snapshotTree } from "../support/volume.js";
import { Guarded } from "../system/guarded.js";
import { served } from "./served.js";

const BOT = { labels: { agent: "bot" } };
const UNDO = ["undo", "--label", "agent=bot", "--json"];
const bytes = (text: string) => Buffer.from(text);

const itemsOf = ({ stdout }: CliRun): string[] =>
  jsonLines(stdout)
    .flatMap(({ event, action, path }) => (event === "item" ? `${action} ${path}` : []))
    .sort();

/** Names, types, modes and contents. */
async function treeOf(volume: string) {
  return [...(await snapshotTree(volume, { ignore: [".safefile"] }))].map(([name, { mtimeNs: _, ...rest }]) => [
    name,
    rest,
  ]);
}

test("undo takes back every kind of change as its dry run says, and can be taken back itself", async (t) => {
  const { client, volume, run } = await served(t);
  await mkdir(path.join(volume, "private"), { mode: 0o700 });
  await writeFile(path.join(volume, "plain"), "never written through the service");
  for (const name of [
    "edited",
    "deleted",
    "moved",
    "replaced",
    "mode",
    "private/a",
    "dir/sub/b",
    "was-file",
    "was-dir/c",
  ]) {
    await client.write(name, bytes(name));
  }
  const before = await treeOf(volume);

  await client.write("edited", bytes("one"), BOT);
  await client.append("edited", bytes("two"), BOT);
  await client.write("plain", bytes("x"), BOT);
  await client.setAttributes("mode", { ...BOT, mode: 0o777 });
  await client.move("moved", "replaced", { ...BOT, overwrite: true });
  await client.move("dir", "dir2", BOT);
  await client.makeDirectory("made", BOT);
  await client.transaction((tx) => tx.write("passing", bytes("x")).write("made/deep/é 'x'", bytes("x")), BOT);
  for (const name of ["deleted", "passing", "private", "was-file", "was-dir"])
    await client.remove(name, { ...BOT, recursive: true });
  await client.write("was-file/inner", bytes("x"), BOT);
  await client.write("was-dir", bytes("x"), BOT);
  const after = await treeOf(volume);

  const dry = await run(...UNDO, "--dry-run");
  assert.deepEqual(await treeOf(volume), after);
  const done = await run(...UNDO);
  assert.deepEqual([dry.code, done.code], [0, 0], done.stdout + done.stderr);
  assert.deepEqual(await treeOf(volume), before);
  assert.deepEqual(itemsOf(dry), itemsOf(done));
  assert.equal((await run(...UNDO)).code, 3);

  const redone = await run("undo", "--label", `undo=${jsonLines(done.stdout).at(-1)?.undoId}`);
  assert.equal(redone.code, 0, redone.stdout + redone.stderr);
  assert.deepEqual(await treeOf(volume), after);
  const again = await run(...UNDO);
  assert.deepEqual(await treeOf(volume), before, again.stdout);
});

test("undo leaves and lists what others changed afterwards, through the service or past it", async (t) => {
  const { client, volume, run, text } = await served(t);
  for (const name of ["person", "editor", "removed", "between", "stacked", "forged"])
    await client.write(name, bytes("bot"), BOT);
  for (const name of ["shared", "top"]) await client.makeDirectory(name, BOT);
  await client.makeDirectory("top/theirs");
  for (const name of ["person", "between", "shared/theirs"]) await client.write(name, bytes("theirs"));
  await client.write("forged", bytes("theirs"), { labels: { "undo-to": "1" } });
  await client.write("stacked", bytes("theirs"), { labels: { agent: "other" } });
  await client.write("between", bytes("bot again"), BOT);
  await writeFile(path.join(volume, "editor"), "theirs");
  await rm(path.join(volume, "removed"));

  const left = ["between", "editor", "forged", "person", "removed", "shared", "stacked", "top"].map(
    (name) => `left ${name}`,
  );
  for (const result of [await run(...UNDO, "--dry-run"), await run(...UNDO)]) {
    assert.deepEqual([result.code, itemsOf(result)], [7, [...left, "restored between"]]);
    assert.match(result.stdout, /agent=other changed it afterwards, in revision 2/);
  }
  for (const name of ["person", "editor", "between", "stacked", "forged", "shared/theirs"])
    assert.equal(await text(name), "theirs");

  assert.match(
    (await run("undo", "--label", "agent=other")).stdout,
    /^restored stacked to revision 1\n1 restored, 0 deleted/,
  );
  assert.deepEqual(itemsOf(await run(...UNDO, "stacked")), ["deleted stacked"]);
});

test("a change that comes between the plan and its step stays", async (t) => {
  const { client, run, text } = await served(t);
  await client.write("old", bytes("first"));
  for (const name of ["old", "new"]) await client.write(name, bytes("bot"), BOT);
  const held = await client.locks.hold("new");
  const undoing = run(...UNDO);
  let hasEnded = false;
  void undoing.then(() => {
    hasEnded = true;
  });
  while (!hasEnded && (await client.locks.waitGraph()).edges.length === 0) await sleep(20);
  for (const name of ["old", "new"]) await client.write(name, bytes("theirs"), { lockId: held.lockId });
  await held.release();
  assert.deepEqual(itemsOf(await undoing), ["left new", "left old"]);
  assert.deepEqual([await text("old"), await text("new")], ["theirs", "theirs"]);
});

test("--since, a path and a second label narrow an undo, over more than one page of paths", async (t) => {
  const { client, run, text } = await served(t);
  await client.write("team/z", bytes("early"), BOT);
  await client.transaction(
    (tx) => {
      for (let at = 0; at < 1_000; at++) tx.write(`team/${at}`, bytes(""));
      return tx;
    },
    { deadlineMs: 100_000 },
  );
  const since = new Date().toISOString();
  for (const name of ["team/z", "team-b"]) await client.write(name, bytes("late"), BOT);
  assert.equal((await run(...UNDO, "--label", "task=7")).code, 3);
  assert.equal((await run(...UNDO, "--label", "agent=other")).code, 2);
  assert.deepEqual(itemsOf(await run(...UNDO, "team", "--since", since)), ["restored team/z"]);
  assert.deepEqual([await text("team/z"), await text("team-b")], ["early", "late"]);
});

test("ListRevisions of a tree has each path once and in byte order, deleted ones included", async (t) => {
  const { client } = await served(t);
  const names = ["t/a", "t/a-b", "t/b/c", "t/\uff21", "t/\u{1f600}"];
  for (const name of [...names, "s", "t-", "u"].reverse()) await client.write(name, bytes(""));
  await client.remove("t/a");
  for (const pageSize of [1, 2, 100]) {
    const found: string[] = [];
    let pageToken = "";
    do {
      const page = await client.call(RecoveryService.method.listRevisions, {
        path: "t",
        tree: true,
        pageSize,
        pageToken,
      });
      found.push(...page.revisions.map(({ path, revision }) => `${path} ${revision}`));
      pageToken = page.nextPageToken;
    } while (pageToken !== "");
    assert.deepEqual(
      found,
      names.map((name) => `${name} ${name === "t/a" ? 2 : 1}`),
    );
  }
});

test("undo needs the right to read its tree, and a path that it may not change fails alone", async (t) => {
  const cleanup = Cleanup.of(t);
  const rules = `permit (principal, action, resource);
    forbid (principal, action == Safefile::Action::"read", resource in Safefile::Path::"secrets");
    forbid (principal, action == Safefile::Action::"delete", resource in Safefile::Path::"team/record");`;
  const { address } = await (await Guarded.prepare(cleanup, rules, { ci: [] })).start();
  using client = new SafefileClient({ address, token: "ci" });
  for (const name of ["secrets/key", "team/record", "team/draft"]) await client.write(name, bytes(""), BOT);
  const env = { SAFEFILE_TOKEN_FILE: path.join(await tempDir(cleanup), "token") };
  await writeFile(env.SAFEFILE_TOKEN_FILE, "ci");
  const whole = await safefile(UNDO, { address, env });
  assert.deepEqual([whole.stdout, JSON.parse(whole.stderr).error.reason], ["", "PERMISSION_DENIED"]);
  const team = await safefile([...UNDO, "team"], { address, env });
  assert.deepEqual([team.code, itemsOf(team)], [1, ["deleted team/draft", "failed team/record"]]);
});
