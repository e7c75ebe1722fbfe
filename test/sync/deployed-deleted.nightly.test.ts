/** The history of a deployed path across its releases, and after its link or its releases were deleted. */

import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { after, test } from "node:test";
import { isWithin } from "../../services/model/paths/path.js";
import { runHere } from "../clients/in-process.js";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { startWorld } from "../support/world.js";
import { plant } from "./site.js";

const cleanup = Cleanup.of({ after });
const dir = await tempDir(cleanup);
const { client, volume, replica } = await startWorld(cleanup);

async function run(line: string, wanted = 0): Promise<string> {
  const { code, stdout, stderr } = await runHere(line.split(" "), { SAFEFILE_ADDRESS: replica.address });
  assert.equal(code, wanted, `${line}: ${stderr}${stdout}`);
  return wanted === 0 ? stdout : stderr;
}
let count = 0;
const release = (path: string, files: Record<string, string>) =>
  run(`deploy ${plant(`${dir}/${count++}`, files)} ${path} --replace-directory`);
const served = (www: string): string => readFileSync(`${volume}/${www}/in/index`, "utf8");
const DELETIONS = { link: [""], releases: [".releases"], "link and releases": ["", ".releases"] };

/** A site that was a plain directory before its first deploy. */
async function site() {
  const top = `site${count++}`;
  const www = `${top}/www`;
  await client.write(`${www}/in/index`, "ancient");
  await release(www, { "in/index": "present" });
  const remove = (suffixes: string[]): void => {
    for (const suffix of suffixes) rmSync(`${volume}/${www}${suffix}`, { recursive: true });
  };
  return { top, www, remove };
}

test("a diff across a deploy compares the two releases", async () => {
  await release("two", { "a/same": "1", "a/gone": "1", "a.txt": "old\n", cache: "1" });
  await run("snapshot create two two --exclude cache");
  await release("two", { "a/same": "1", "a/z": "1", "a.txt": "new\n", cache: "2" });
  assert.equal(await run("diff two --from two"), "D a/gone\nA a/z\nM a.txt\n");
  assert.match(await run("diff two/a.txt --from two -p"), /a\/a\.txt.*-old\n\+new/s);
});

for (const [what, suffixes] of Object.entries(DELETIONS))
  for (const isCaptured of [false, true])
    test(`without its ${what}, ${isCaptured ? "captured" : "uncaptured"}: a site has its history, and comes back`, async () => {
      const { top, www, remove } = await site();
      await run(`snapshot create ${www} ${top}`);
      remove(suffixes);
      if (isCaptured) assert.ifError((await client.captures.run(top)).error);
      assert.match(await run(`diff ${www} --from ${top}`), /^D in\/index$/m);
      assert.equal(await run(`cat ${www}/in/index --snapshot ${top}`), "present");
      assert.match(await run(`log ${www} --operations`), /releases\/1/);
      assert.match(await run(`ls -r --deleted ${www}`), what === "releases" ? /in\/index/ : /www@/);
      if (what !== "releases") await assert.rejects(client.undelete(`${www}/in/index`), /its link is deleted/);
      if (suffixes.length === 2) await assert.rejects(client.undelete(www), /would lead nowhere/);
      await run(`restore ${www}`);
      await run(`releases ${www}`);
      assert.equal(served(www), "present");
    });

test("a file below a deleted link says how it comes back", async () => {
  await release("lost", { index: "1" });
  rmSync(`${volume}/lost`);
  assert.match(await run("restore lost/index", 3), /its link is deleted\. Restore lost\./);
});

test("undelete of a directory says how it comes back", async () => {
  await client.write("folder/a", "x");
  await client.remove("folder", { recursive: true });
  await assert.rejects(client.undelete("folder"), /was a directory.*restore/);
  await assert.rejects(client.undelete("never"), /never had/);
});

const alarmsIn = async (top: string) =>
  (await all(client.incidents())).filter(({ alarm, path }) => alarm && path.startsWith(`${top}/`));

for (const [what, suffixes] of Object.entries(DELETIONS))
  for (const below of ["", "/www", "/www/in"])
    test(`alarm: a schedule of site${below} finds the deletion of the ${what}`, async () => {
      const { top, www, remove } = await site();
      remove(suffixes);
      await client.captures.schedule(top + below, 3_600_000);
      await eventually(async () =>
        assert(
          (await all(client.captures.list())).some(({ request, endTime }) => endTime && isWithin(request!.path, top)),
        ),
      );
      assert.equal((await alarmsIn(top)).length, suffixes.length);
      await client.captures.unschedule(top + below);
      const [first] = (await alarmsIn(top)).sort((left, right) => left.path.length - right.path.length);
      await run(first!.alarm!.command.replace("safefile ", ""));
      await run(`releases ${www}`);
      assert.equal(served(www), "present");
    });

test("alarm: none for an old release, another link, or a deletion through the service", async () => {
  const { top, www, remove } = await site();
  await release(www, { "in/index": "next" });
  await client.link(`${www}.other`, "www");
  remove([".releases/2", ".other"]);
  await client.captures.run(top);
  await client.remove(www);
  await client.captures.run(top);
  assert.deepEqual(await alarmsIn(top), []);
});
