/** `purge` and `--keep-deleted` as an operator uses them. test/history/forget has the bytes and the races. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { shellFor } from "../clients/shell.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, safefile } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup, { SAFEFILE_AUDIT: "on" });
const run = (...args: string[]) => safefile(args, { address: replica.address });

async function write(path: string, ...contents: string[]): Promise<void> {
  for (const content of contents) await client.write(path, Buffer.from(content));
}

test("purge needs --yes away from a terminal, fails while content remains, and is audited", async () => {
  await write("env", "password", "harmless");
  const unasked = await run("purge", "env", "--revision", "1");
  assert.deepEqual([unasked.code, /--yes/.test(unasked.stderr)], [2, true]);
  await assert.rejects(client.purge("env", { revision: 2 }), /overwrite or delete the file first/);
  const planned = await run("purge", "env", "--dry-run");
  assert.equal(planned.code, 7);
  assert.match(planned.stdout, /^would remove r1 of env\nr2 of env would remain: it is the newest/);
  const done = await run("--json", "purge", "env", "--revision", "1", "--yes");
  assert.deepEqual([done.code, jsonLines(done.stdout).at(-1)?.complete], [0, true]);
  await assert.rejects(client.getRevision("env", 1), { reason: "BACKUP_VERSION" });
  assert.match((await run("--json", "audit")).stdout, /PurgeRevisions.*"revision 1"/);
  await writeFile(`${volume}/found`, "from outside");
  await write("found", "password", "harmless");
  assert((await client.purge("found", { revision: 2 })).complete);
  assert.equal((await run("verify")).code, 0);
});

test("the repeat of a purge that has forgotten its path still names the copy", async () => {
  for (const path of ["leaked", "leaked.bak"]) await write(path, "a leaked key");
  await client.remove("leaked");
  for (const attempt of ["first", "repeated"]) {
    const { code, stdout } = await run("purge", "leaked", "--yes");
    assert.deepEqual([code, /r1 of leaked.bak remains/.test(stdout)], [7, true], attempt);
  }
});

test("a purge that finds nothing does not say that nothing was changed, since it may be a repeat", async () => {
  await write("twice", "a secret of its own");
  await client.remove("twice");
  assert.equal((await run("purge", "twice", "--yes")).code, 0);
  const { stderr } = await run("purge", "twice", "--yes");
  assert.match(stderr, /nothing to purge.*an earlier attempt/);
  assert.doesNotMatch(stderr, /Nothing was changed/);
});

test("a repeated purge with --keep-live names the copy, or says that an earlier one may have done the work", async () => {
  for (const path of ["live/a", "live-tree/a", "live/copied", "live/copy"])
    await write(path, path.includes("cop") ? "twice on the volume" : path);
  for (const target of [["live/a"], ["-r", "live-tree"]]) {
    assert.equal((await run("purge", ...target, "--keep-live", "--yes")).code, 0);
    const { code, stderr } = await run("purge", ...target, "--keep-live", "--yes");
    assert.deepEqual([code, /Nothing was changed|capture/.test(stderr)], [2, false], stderr);
    assert.match(stderr, /nothing to purge.*an earlier attempt/);
  }
  for (const attempt of ["first", "repeated"]) {
    const { code, stdout } = await run("purge", "live/copied", "--keep-live", "--yes");
    assert.deepEqual([code, /r1 of live\/copy remains/.test(stdout)], [7, true], attempt);
  }
});

test("many revisions that remain for one reason share a line", async () => {
  for (const name of "abcd") await write(`many/${name}`, name);
  assert.match((await run("purge", "-r", "many", "--yes")).stdout, /^4 revisions \(.*\) remain: /m);
});

const noTerminal = spawnSync("script", ["-qec", "true", "/dev/null"]).status !== 0 && "needs script of util-linux";

test("at a terminal, purge lists what would go, and removes it only after a yes", { skip: noTerminal }, async () => {
  await write("asked", "typed by mistake", "harmless");
  const shell = await shellFor(cleanup, replica.address, volume);
  const answer = async (text: string) =>
    (await shell(`echo ${text} | SHELL=$BASH script -qec 'safefile purge asked --revision 1' /dev/null; echo $?`))
      .stdout;
  assert.match(await answer("no"), /would remove r1 of asked.*Type yes.*Nothing was removed.\s+1\n$/s);
  await client.getRevision("asked", 1);
  assert.match(await answer("yes"), /Type yes.*removed r1 of asked.*\n0\n$/s);
  await assert.rejects(client.getRevision("asked", 1), { reason: "BACKUP_VERSION" });
});

test("a restore takes no revision of a new file for that of a forgotten one with the same number", async () => {
  const ended = async ({ restoreId }: { restoreId: string }) => {
    for await (const _ of client.watchRestore(restoreId));
    return await client.getRestore(restoreId);
  };
  const { operationId } = await client.write("tree/reused", Buffer.from("old"));
  const options = { asOf: { operation: operationId }, tree: true, targetPath: "elsewhere" };
  const plan = await client.startRestore("tree", { ...options, dryRun: true });
  await ended(plan);
  await client.remove("tree/reused");
  // A purge would also end the plan.
  await client.setRetention([{ path: "tree", keepAll: true, keepDeleted: { nanos: 1_000_000 } }]);
  await until(async () => (await client.applyRetention({ path: "tree" })).pathsForgotten > 0n);
  await write("tree/reused", "new");
  assert.equal((await ended(await client.startPlan(plan.restoreId))).progress?.filesFailed, 1n);
  assert.equal(existsSync(`${volume}/elsewhere/reused`), false);
  await ended(await client.startRestore("tree", options));
  assert.equal(existsSync(`${volume}/elsewhere/reused`), false);
});

test("a watch sees the new file at a path that was forgotten", async (t) => {
  await write("again", "one");
  const seen: number[] = [];
  let removing: Promise<unknown> | undefined;
  for await (const { event } of client.watch("again", { signal: t.signal })) {
    removing ??= client.remove("again");
    await removing;
    if (event.case !== "change") continue;
    if (seen.push(Number(event.value.revision?.revision)) === 2) break;
    // An earlier purge could erase the deletion before the watch has read it.
    assert.equal((await client.purge("again")).pathsForgotten, 1n);
    await write("again", "two");
  }
  assert.deepEqual(seen, [2, 1]);
});

test("--keep-deleted needs another rule, and a client that does not know it only drops it", async () => {
  await assert.rejects(client.setRetention([{ path: "tmp", keepDeleted: { seconds: 60n } }]), /such as keep_all/);
  const { stdout } = await run("retention", "tmp", "--keep-all", "--keep-deleted", "30d");
  assert.equal(stdout, "tmp  --keep-all --keep-deleted 30d\n");
  const older = (await client.getRetention()).map((policy) => ({ ...policy, keepDeleted: undefined }));
  assert.deepEqual(
    await client.setRetention(older),
    older.map(({ keepDeleted: _, ...policy }) => policy),
  );
});

test("a file that has taken the place of a directory needs no -r, but a directory in the place of a file does", async () => {
  await write("former/entry", "stays");
  await client.remove("former", { recursive: true });
  await write("former", "password");
  await client.remove("former");
  assert.equal((await client.purge("former")).pathsForgotten, 1n);
  await client.getRevision("former/entry", 1);
  await write("later", "password");
  await client.remove("later");
  await write("later/entry", "password");
  await assert.rejects(client.purge("later"), /recursive must be set/);
});
