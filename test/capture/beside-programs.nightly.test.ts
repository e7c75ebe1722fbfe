/** Snapshots beside real programs: each restores to a sound state, or has named the place. */

import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { after, test } from "node:test";
import { type Snapshot, SnapshotRole } from "@safefile/client";
import { agentAt } from "../clients/agent.js";
import { runHere } from "../clients/in-process.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startWorld } from "../support/world.js";

const ROUNDS = 3;
const GIT = "git -c user.name=a -c user.email=a@example.org -c gc.auto=0 -c maintenance.auto=false";
const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);
const run = (...args: string[]) => runHere(args, { SAFEFILE_ADDRESS: replica.address });
const shell = (tree: string, script: string): string =>
  execFileSync("sh", ["-ec", script], { cwd: `${volume}/${tree}`, encoding: "utf8" });

/** Runs `step` again and again in a tree, with its number in `$n`, until the result is disposed of. */
async function repeating(tree: string, step: string): Promise<AsyncDisposable> {
  const stop = `${volume}/${tree}.stop`;
  const script = `for n in $(seq 20000); do [ ! -e ${stop} ] || break; ${step}; echo; done`;
  const child = spawn("sh", ["-ec", script], { cwd: `${volume}/${tree}`, stdio: ["ignore", "pipe", "inherit"] });
  const ended = once(child, "exit");
  await Promise.race([once(child.stdout, "data"), ended]);
  return {
    async [Symbol.asyncDispose]() {
      fs.writeFileSync(stop, "");
      assert.deepEqual(await ended, [0, null], "the program has kept working");
      fs.rmSync(stop);
    },
  };
}

/** Takes snapshots beside `step`, and one at rest. `check` gets the copy of each that is not marked. Counts the others. */
async function snapshotsBeside(tree: string, setup: string, step: string, check: (copy: string) => void) {
  fs.mkdirSync(`${volume}/${tree}`);
  shell(tree, setup);
  let marked = 0;
  for (let round = 0; round <= ROUNDS; round++) {
    const name = `${tree}-${round}`;
    const program = round < ROUNDS ? await repeating(tree, step) : undefined;
    const { snapshot } = await client.snapshots.create(tree, name).finally(() => program?.[Symbol.asyncDispose]());
    const { code, stderr } = await run("restore", tree, "--snapshot", name, "--to", name);
    assert.equal(code, 0, stderr);
    assert.equal(/is unsteady/.test(stderr), snapshot.unsteady, stderr);
    if (!snapshot.unsteady) check(name);
    else assert.ok(program && snapshot.unsteadyDirectories.length > 0, "a tree at rest is steady");
    marked += Number(snapshot.unsteady);
  }
  return marked;
}

test("git", async (t) => {
  const setup = `for n in $(seq 60); do echo $n > $n.txt; done; git init -q; git add -A; ${GIT} commit -qm first`;
  const step = `echo $n >> 1.txt; ${GIT} commit -qam $n; sleep 0.$((n % 3))`;
  const marked = await snapshotsBeside("git", setup, step, (copy) => shell(copy, "git fsck --no-dangling"));
  t.diagnostic(`${marked} of ${ROUNDS} are unsteady`);
});

const skip = spawnSync("sqlite3", ["-version"]).error ? "needs sqlite3" : false;
for (const mode of ["delete", "wal"])
  test(`sqlite3 with journal_mode=${mode}`, { skip }, async (t) => {
    const setup = `sqlite3 db "pragma journal_mode=${mode}; create table t(n, text); create index i on t(text)"`;
    const insert = "insert into t select value, hex(randomblob(200)) from generate_series(1, 50);";
    const step = `sqlite3 db "${insert} delete from t where rowid % 7 = $n % 7; ${insert}"; sleep 0.0$((n % 3 * 4))`;
    const check = (copy: string) => assert.equal(shell(copy, 'sqlite3 db "pragma integrity_check"'), "ok\n");
    t.diagnostic(`${await snapshotsBeside(mode, setup, step, check)} of ${ROUNDS} are unsteady`);
  });

test("a logger makes no snapshot unsteady", async () => {
  const check = (copy: string): void =>
    assert.ok(shell("logs", "cat app.log").startsWith(shell(copy, "cat app.log")), "the log has its beginning");
  assert.equal(await snapshotsBeside("logs", "echo 0 > app.log", "echo $n >> app.log; sleep 0.002", check), 0);
});

test("the result, the lists and the restores of an unsteady snapshot name the directory", async () => {
  fs.mkdirSync(`${volume}/site/busy`, { recursive: true });
  shell("site", "mkdir calm; echo > calm/a; echo 0 > busy/0");
  // The writer may get no processor during a whole pass.
  const step = "for each in 1 2 3 4 5 6 7 8; do echo $n > busy/$each; done; sleep 0.001";
  const program = await repeating("site", step);
  let tries = 0;
  const name = await until("a snapshot is unsteady", async () => {
    const { code, stdout } = await run("snapshot", "create", "site", `site-${++tries}`);
    assert.equal(code, 0);
    return /^unsteady: other programs kept changing site\/busy while/m.test(stdout) ? `site-${tries}` : undefined;
  })
    .then(async (name) => {
      await client.captures.schedule("site", 1_000, { keep: { last: 3 } });
      const isMarked = ({ role, unsteady }: Snapshot) => role === SnapshotRole.RESTORE_POINT && unsteady;
      await until("a restore point is unsteady", async () => (await client.snapshots.list("site")).some(isMarked));
      await client.captures.unschedule("site");
      return name;
    })
    .finally(() => program[Symbol.asyncDispose]());
  assert.match((await run("snapshot", "list", "site")).stdout, new RegExp(`^${name} .*unsteady in site/busy`, "m"));
  const listed = jsonLines((await run("--json", "snapshot", "list", "site")).stdout).find((each) => each.name === name);
  assert.deepEqual([listed?.unsteady, listed?.unsteadyDirectories], [true, ["site/busy"]]);
  const note = /is unsteady: other programs kept changing "site\/busy"/;
  assert.match((await run("restore", "site", "--snapshot", name, "--dry-run")).stderr, note);
  assert.match((await run("ls", "site", "--snapshot", name)).stderr, note);
  assert.doesNotMatch((await run("restore", "site/calm", "--snapshot", name)).stderr, /unsteady/);
  const download = await client.exportTree("site", { asOf: { snapshot: name } });
  assert.match(download.pointNote, note);
  await download.bytes(1 << 20);
  const agent = await agentAt({ cleanup, address: replica.address }, ["--agent", "one"]);
  assert.match(JSON.stringify(await agent.call("snapshots", { path: "site" })), /kept changing site\/busy/);
  assert.match(JSON.stringify(await agent.call("restore", { snapshot: name, dryRun: true })), /kept changing site/);
});
