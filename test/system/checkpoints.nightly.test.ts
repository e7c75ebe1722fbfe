/** Labels and pages of snapshots, the globs of a diff, and the reset of a fork, as users meet them. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdir } from "node:fs/promises";
import { after, test } from "node:test";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { type ListSnapshotsRequestSchema, RecoveryService, SnapshotService } from "@safefile/client";
import { runHere } from "../clients/in-process.js";
import { diffOf, moment } from "../past/fixture.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines } from "../support/cli.js";
import { startWorld } from "../support/world.js";
import { Guarded } from "./guarded.js";

const { client, replica, volume } = await startWorld(Cleanup.of({ after }));
const { createSnapshot, listSnapshots } = SnapshotService.method;
const run = (line: string) => runHere(line.split(" "), { SAFEFILE_ADDRESS: replica.address });
const list = (request: MessageInitShape<typeof ListSnapshotsRequestSchema>) => client.call(listSnapshots, request);
const namesOf = (all: readonly { name?: unknown }[]): string => all.map(({ name }) => name).join(" ");
const shell = (script: string): string => execFileSync("sh", ["-ec", script], { cwd: volume, encoding: "utf8" });
const pathsIn = (tree: string): string =>
  shell(`cd ${tree}; find . -mindepth 1 -printf '%P\\n' | LC_ALL=C sort | xargs`).trim();
/** Types, targets and contents. */
const stateOf = (tree: string): string =>
  shell(`cd ${tree}; find . -printf '%p %y %l\\n' | sort; find . -type f | sort | xargs -r sha256sum`);

async function succeeds(line: string): Promise<string> {
  const { code, stdout, stderr } = await run(line);
  assert.equal(code, 0, `${stdout}${stderr}`);
  return stdout;
}

test("labels are stored, are part of the request, and have limits", async () => {
  shell("mkdir one; echo 1 >one/a");
  const made = await succeeds("--json snapshot create one first --label run=7 --label by=me --request-id r");
  assert.deepEqual(JSON.parse(made).labels, { run: "7", by: "me" });
  assert.match(await succeeds("snapshot list one"), /^first .*run=7/);
  const again = (labels: Record<string, string>) => client.snapshots.create("one", "first", { labels, requestId: "r" });
  assert.equal((await again({ by: "me", run: "7" })).replayed, true);
  for (const labels of [{}, { run: "7" }, { run: "8", by: "me" }] as Record<string, string>[])
    await assert.rejects(again(labels), { reason: "ALREADY_EXISTS" });
  const many = Object.fromEntries(Array.from({ length: 17 }, (_, at) => [`k${at}`, ""]));
  for (const labels of [many, { "": "x" }, { ["k".repeat(65)]: "" }, { k: "v".repeat(257) }]) {
    await assert.rejects(client.snapshots.create("one", "refused", { labels }), { reason: "ARGUMENT_INVALID" });
    await assert.rejects(list({ labels }), { reason: "ARGUMENT_INVALID" });
  }
});

test("pages have each snapshot once, in both orders, also when the last one of a page is deleted", async () => {
  for (const at of [1, 2, 3, 4, 5]) {
    shell(`mkdir -p paged; echo ${at} >paged/${at}`);
    await client.snapshots.create("paged", `p${at}`, { labels: { odd: `${at % 2}`, all: "" } });
  }
  const path = "paged";
  const whole = await list({ path });
  assert.deepEqual([namesOf(whole.snapshots), whole.captures.length, whole.nextPageToken], ["p1 p2 p3 p4 p5", 5, ""]);
  const found = async (options: object) => namesOf(await client.snapshots.list(path, { pageSize: 2, ...options }));
  assert.equal(await found({}), "p1 p2 p3 p4 p5");
  assert.equal(await found({ newestFirst: true, labels: { odd: "1", all: "" } }), "p5 p3 p1");
  assert.equal(await found({ labels: { none: "" } }), "");
  assert.equal(await found({ namePrefix: "p4" }), "p4");
  assert.equal((await list({ path, pageSize: 5 })).nextPageToken, "");
  assert.equal(namesOf(jsonLines(await succeeds("--json snapshot list paged --label odd=1 -n 2"))), "p3 p5");
  assert.equal(await succeeds("snapshot list paged --label odd=2"), "");

  const captures: typeof whole.captures = [];
  let pageToken = "";
  do {
    const page = await list({ path, onlyCaptures: true, newestFirst: true, pageSize: 2, pageToken });
    assert.deepEqual([page.snapshots, page.captures.length <= 2], [[], true]);
    captures.unshift(...page.captures.toReversed());
    pageToken = page.nextPageToken;
  } while (pageToken);
  assert.deepEqual(captures, whole.captures);
  const captureTime = captures[2]!.createTime;
  assert.deepEqual((await list({ onlyCaptures: true, captureTime })).captures, [captures[2]]);

  const first = await list({ path, pageSize: 2 });
  assert.deepEqual(first.captures, []);
  await client.snapshots.delete("p2");
  assert.equal(namesOf((await list({ path, pageToken: first.nextPageToken })).snapshots), "p3 p4 p5");
  const refused = [
    { pageSize: -1 },
    { pageToken: "!" },
    { pageToken: first.nextPageToken, onlyCaptures: true },
    { namePrefix: "p".repeat(129) },
    { namePrefix: "p", onlyCaptures: true },
    { captureTime },
  ];
  for (const request of refused) await assert.rejects(list(request), { reason: "ARGUMENT_INVALID" });
});

test("a diff lists and patches only what its patterns select", async () => {
  shell("mkdir -p d/src/deep d/gone; for f in top.ts src/a.ts src/deep/b.ts src/c.md gone/e.ts; do echo 1 >d/$f; done");
  await succeeds("snapshot create d 2020-01-01");
  shell(
    "cd d; rm -r gone; mkdir cache; for f in top.ts src/a.ts src/deep/b.ts src/c.md cache/f.ts; do echo 2 >$f; done",
  );
  const diff = async (flags: string) => (await succeeds(`diff d --from 2020-01-01 ${flags}`)).trim().split("\n").join();
  assert.equal(await diff("--include *.ts --exclude cache/"), "D gone/e.ts,M src/a.ts,M src/deep/b.ts,M top.ts");
  assert.equal(await diff("--exclude cache/ --exclude *.ts"), "D gone/,M src/c.md");
  assert.equal(await diff("--include src/deep"), "M src/deep/b.ts");
  assert.deepEqual((await diff("-p --include *.md")).match(/diff --git \S+/g), ["diff --git a/src/c.md"]);
  assert.equal(await succeeds("diff d/top.ts --from 2020-01-01 --include *.ts"), "M d/top.ts\n");
  assert.equal((await run("diff d/top.ts --exclude x")).code, 2);
  const base = { snapshot: "2020-01-01" };
  for (const globs of [{ include: ["*.ts"] }, { exclude: ["../x"] }])
    await assert.rejects(diffOf(client, "d", { base, ...globs }), { reason: "ARGUMENT_INVALID" });
});

test("a directory that had only excluded files is not new in a diff", async () => {
  await client.write("implied/sub/old.log", "1");
  const base = await moment();
  await client.write("implied/sub/new.txt", "1");
  const { entries } = await diffOf(client, "implied", { base, exclude: ["*.log"] });
  assert.deepEqual(
    entries.map(({ path }) => path),
    ["implied/sub/new.txt"],
  );
});

test("the patterns of a diff count from a deployed path in both releases", async () => {
  shell("mkdir -p app.releases/1/lib; cd app.releases; echo 1 >1/a; echo 1 >1/lib/b; ln -s app.releases/1 ../app");
  await succeeds("capture /");
  const base = await moment();
  shell(
    "mkdir -p app.releases/2/lib app.releases/2/tmp; cd app.releases; for f in a lib/b tmp/c; do echo 2 >2/$f; done",
  );
  shell("ln -sfn app.releases/2 app");
  const { entries } = await diffOf(client, "app", { base, exclude: ["gitignore:///a\ntmp/"] });
  assert.deepEqual(
    entries.map(({ path }) => path),
    ["app/lib/b"],
  );
});

test("a reset makes a fork equal to the snapshot, leaves the tree alone, and can be undone", async () => {
  shell(
    "mkdir -p ws/d/e ws/empty; echo a >ws/a; echo b >ws/d/b; echo c >ws/d/e/c; ln -s a ws/l; mkdir outside; : >outside/x",
  );
  await succeeds("snapshot create ws base --label run=1");
  const then = stateOf("ws");
  await succeeds("restore ws --snapshot base --to fork --delete-extra");
  shell("echo later >ws/later; cd fork; rm -r a d/e empty; mkdir -p a/in new/deep; echo 1 >a/in/f; echo 2 >d/e");
  shell("cd fork; echo 3 >new/deep/g; echo 4 >d/b; echo 5 >later; ln -s ../outside out");
  await client.write("fork/d/own", "6");
  const [tree, changed] = [stateOf("ws"), stateOf("fork")];
  assert.match(await succeeds("restore ws --snapshot base --to fork --delete-extra --dry-run"), /delete.*fork\/later/);
  assert.equal(stateOf("fork"), changed);
  const options = { tree: true, asOf: { snapshot: "base" }, targetPath: "fork", deleteExtra: true };
  await client.runRestore("ws", { ...options, requestId: "reset" });
  assert.deepEqual([stateOf("fork"), stateOf("ws"), pathsIn("outside")], [then, tree, "x"]);
  const { restoreId } = await client.startRestore("ws", { ...options, requestId: "reset" });
  await succeeds(`undo --restore ${restoreId}`);
  assert.equal(stateOf("fork"), changed);
});

test("a reset keeps what is excluded, and what the tree may have had", async () => {
  shell("mkdir -p kept/closed; echo 1 >kept/a.txt; echo 1 >kept/closed/x; chmod 0 kept/closed");
  assert.equal((await run("snapshot create kept partial --exclude cache/")).code, 7);
  shell("chmod 755 kept/closed; mkdir -p copy/cache copy/closed; cd copy; touch cache/c closed/y .env b.txt c.log");
  const reset = (flags: string) => run(`restore kept --snapshot partial --to copy --delete-extra ${flags}`);
  await reset("--include *.log");
  assert.equal(pathsIn("copy"), ".env b.txt cache cache/c closed closed/y");
  const { code, stdout, stderr } = await reset("--exclude .env");
  assert.deepEqual([code, pathsIn("copy")], [7, ".env a.txt cache cache/c closed closed/y"]);
  assert.match(stdout + stderr, /copy\/closed/);
});

test("a reset to a time keeps the parents of restored files, and empties no target for a file or a missing tree", async () => {
  const before = await moment();
  await client.write("timed/x/y/a", "1");
  await client.write("timed/z/b", "1");
  const asOf = await moment();
  shell("mkdir -p target/x/y; touch target/x/y/extra target/z");
  const options = { tree: true, targetPath: "target", deleteExtra: true };
  await client.runRestore("timed", { ...options, asOf: before }).catch(() => undefined);
  await assert.rejects(client.runRestore("timed/z/b", { ...options, asOf }), { reason: "JOB_INCOMPLETE" });
  assert.equal(pathsIn("target"), "x x/y x/y/extra z");
  await client.runRestore("timed", { ...options, asOf });
  assert.equal(pathsIn("target"), "x x/y x/y/a z z/b");
});

test("pages show a caller only its snapshots, and a reset needs to read and delete at the target only", async (t) => {
  const may = (actions: string[], path: string) =>
    `permit (principal in Safefile::Group::"some", action in [${actions.map((each) => `Safefile::Action::"${each}"`)}],
      resource in Safefile::Path::"${path}");`;
  const rules = [
    'permit (principal in Safefile::Group::"all", action, resource);',
    ...[may(["read"], "open"), may(["read", "write", "delete"], "own")],
    ...[may(["write", "delete"], "blind"), may(["read", "write"], "lasting")],
  ];
  const guarded = await Guarded.prepare(Cleanup.of(t), rules.join("\n"), { all: ["all"], some: ["some"] });
  const served = await guarded.start();
  const [all, some] = [guarded.as(served, "all"), guarded.as(served, "some")];
  for (const [at, path] of ["closed", "open", "closed"].entries()) {
    await mkdir(`${guarded.volume}/${path}`, { recursive: true });
    await all.call(createSnapshot, { path, name: `s${at}`, labels: { run: "1" } });
  }
  const page = await some.call(listSnapshots, { labels: { run: "1" }, pageSize: 1 });
  assert.deepEqual([namesOf(page.snapshots), page.nextPageToken], ["s1", ""]);
  const { startRestore } = RecoveryService.method;
  const reset = { path: "open", tree: true, deleteExtra: true, point: { case: "asOfSnapshot", value: "s1" } } as const;
  for (const targetPath of ["blind", "lasting"])
    assert.equal(await some.refusal(startRestore, { ...reset, targetPath }), "PERMISSION_DENIED");
  await some.call(startRestore, { ...reset, targetPath: "own" });
});
