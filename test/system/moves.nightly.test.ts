/** The history of a moved file, as its users see it. test/history/moves has the rules of retention. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { listOf } from "../history/packs/fixture.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, safefile, tempDir } from "../support/cli.js";
import { Guarded } from "./guarded.js";

const RULES = `
permit (principal in Safefile::Group::"ops", action, resource);
permit (principal, action, resource in Safefile::Path::"open");`;

const cleanup = Cleanup.of({ after });
const guarded = await Guarded.prepare(cleanup, RULES, { amy: [], ops: ["ops"] });
const { address } = await guarded.start();
const [client, amy] = ["ops", "amy"].map((token) => new SafefileClient({ address, token })) as [
  SafefileClient,
  SafefileClient,
];
cleanup.defer(() => void [client.close(), amy.close()]);
const tokenFile = `${await tempDir(cleanup)}/token`;
await writeFile(tokenFile, "ops", { mode: 0o600 });
const run = (...args: string[]) => safefile(args, { address, env: { SAFEFILE_TOKEN_FILE: tokenFile } });

async function write(path: string, ...contents: string[]): Promise<void> {
  for (const content of contents) await client.write(path, Buffer.from(content));
}

/** The same in pages of one and of many. */
async function logOf(path: string, caller = client): Promise<string> {
  const [single, whole] = await Promise.all(
    [1, 100].map(async (pageSize) => {
      const revisions = await listOf(caller.revisions(path, { follow: true, pageSize }));
      return revisions.map((each) => `${each.path}@${each.revision}`).join(" ");
    }),
  );
  assert.equal(single, whole);
  return whole!;
}

test("log goes on at the old name, and diff and rollback take what it prints", async () => {
  await write("drafts/a", "one\n", "two\n");
  await client.move("drafts", "final");
  assert.match((await run("log", "final/a")).stdout, /^r1 .* from drafts\/a@2\ndrafts\/a@2 .*\ndrafts\/a@1 .*\n$/);
  assert.match((await run("log", "drafts/a")).stdout, /^r3 .* to final\/a@1\n/);
  const [only, ...others] = jsonLines((await run("--json", "log", "final/a")).stdout);
  assert.deepEqual([only?.movedFrom, others], [{ path: "drafts/a", revision: 2 }, []]);
  assert.match((await run("diff", "final/a", "drafts/a@1")).stdout, /^-one\n\+two\n/m);
  assert.equal((await run("rollback", "final/a", "drafts/a@1", "--if-revision", "9")).code, 4);
  assert.equal((await run("rollback", "final/a", "drafts/a@1", "--if-revision", "1")).code, 0);
  assert.equal(await readFile(`${guarded.volume}/final/a`, "utf8"), "one\n");
});

test("chains, moves back and moves over a file list each revision once, and none of another file", async () => {
  await write("a", "1");
  await client.move("a", "b");
  await client.move("b", "a");
  assert.equal(await logOf("a"), "a@3 a@2 b@1 a@1");
  await client.move("a", "c");
  assert.equal(await logOf("c"), "c@1 a@3 b@1 a@1");
  await write("a", "another file");
  await write("d", "replaced");
  await client.move("a", "d", { overwrite: true });
  assert.deepEqual((await logOf("d")).split(" ").sort(), ["a@5", "d@1", "d@2"]);
});

test("a purge names the old name, and a new file there is not taken for the moved one", async () => {
  await write("secret", "1", "2");
  await client.move("secret", "moved");
  assert.match((await client.purge("moved", { dryRun: true })).warnings.join(), /stay at secret/);
  await client.purge("secret");
  assert.equal(await logOf("moved"), "moved@1");
  for (const content of ["new 1", "new 2", "new 3"]) {
    await write("secret", content);
    assert.equal(await logOf("moved"), "moved@1");
  }
});

test("rights on the old path decide who sees its name and its revisions", async () => {
  await write("open/first", "1");
  await client.move("open/first", "hidden");
  await client.move("hidden", "open/last");
  assert.equal(await logOf("open/last"), "open/last@1 hidden@1 open/first@1");
  assert.equal(await logOf("open/last", amy), "open/last@1");
  assert.equal((await amy.getRevision("open/last", 1)).movedFrom?.path, "");
  assert.equal((await amy.getRevision("open/first", 2)).movedTo?.path, "");
  await assert.rejects(amy.diff("open/last", { base: 1, basePath: "hidden" }), { status: "PERMISSION_DENIED" });
});

test("a policy is at the new name when the move is answered, and stays away once it is removed", async () => {
  await client.setRetention([
    { path: "logs", keepLast: 3 },
    { path: "contracts", keepAll: true },
  ]);
  for (const tree of ["logs", "contracts"]) await write(`${tree}/a`, "1");
  await client.move("logs", "logs-2");
  await client.move("contracts", "legal");
  const listed = (await run("retention")).stdout;
  assert.match(listed, /^legal {2}--keep-all {2}\(moved here from contracts\)$/m);
  assert.match(listed, /^logs-2 {2}--keep-last 3 {2}\(/m);
  await client.setRetention([], { removePaths: ["legal"] });
  await client.applyRetention();
  assert(!(await client.getRetention()).some(({ path }) => path === "legal"));
});
