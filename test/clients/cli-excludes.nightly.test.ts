/** All commands read --exclude and --include alike, a schedule keeps them, and a path has one meaning. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { dirname } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, outputOf, tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);
const dir = await tempDir(cleanup);

const ends = (code: number, line: string, cwd = dir) => outputOf(code, line, { address: replica.address, cwd });

function write(root: string, names: readonly string[], text = "old"): void {
  for (const name of names) {
    fs.mkdirSync(dirname(`${root}/${name}`), { recursive: true });
    fs.writeFileSync(`${root}/${name}`, text);
  }
}
const filesIn = (root: string) => fs.globSync("**/*.*", { cwd: root }).sort();
const exported = async (line: string): Promise<string[]> => {
  await ends(0, `export ${line} -o out.tar`);
  const names = execFileSync("tar", ["-tf", `${dir}/out.tar`], { encoding: "utf8" });
  return names.match(/(?<=^\w+\/)\S*\.\w+$/gm)?.sort() ?? [];
};

const TAKEN = ["a.txt", "sub/public.key", "sub/top/b.txt"];
const ALL = [...TAKEN, "a.key", "sub/b.key", "sub/cache/c.txt", "top/d.txt"].sort();
const EXCLUDES = "--exclude *.key --exclude !public.key --exclude cache/ --exclude /top";

test("each command leaves out the same files", async () => {
  write(`${dir}/local`, ALL);
  for (const command of ["put -r", "sync"]) {
    await ends(0, `${command} local by-${command.slice(0, 3)} ${EXCLUDES}`);
    assert.deepEqual(filesIn(`${volume}/by-${command.slice(0, 3)}`), TAKEN);
  }
  const site = `${volume}/site`;
  write(site, ALL);
  await ends(0, `get -r site got ${EXCLUDES}`);
  assert.deepEqual([filesIn(`${dir}/got`), await exported(`site ${EXCLUDES}`)], [TAKEN, TAKEN]);
  await ends(0, `capture site ${EXCLUDES}`);
  await ends(0, `status site --check ${EXCLUDES}`);
  for (const name of ALL) assert.equal((await client.stat(`site/${name}`)).revision > 0n, TAKEN.includes(name), name);
  await ends(0, `snapshot create site some ${EXCLUDES}`);
  assert.deepEqual(await exported("site --snapshot some"), TAKEN);

  const old = () => ALL.filter((name) => fs.readFileSync(`${site}/${name}`, "utf8") === "old");
  await ends(0, "snapshot create site all");
  write(site, [...ALL, "cache/new.txt"], "new");
  await ends(0, `restore site --snapshot all --delete-extra ${EXCLUDES}`);
  assert.deepEqual([old(), fs.readdirSync(`${site}/cache`)], [TAKEN, ["new.txt"]]);
  for (const name of ALL) await client.write(`site/${name}`, "newer", { labels: { by: "job" } });
  await ends(0, `undo site --label by=job ${EXCLUDES}`);
  assert.deepEqual(old(), TAKEN);
});

test("--include matches at any depth, and ! takes a file out of a selected directory", async () => {
  write(`${volume}/some`, ALL);
  await ends(0, "snapshot create some included");
  assert.deepEqual(await exported("some --include *.key"), ["a.key", "sub/b.key", "sub/public.key"]);
  await ends(0, "restore some --snapshot included --to copy --include sub/ --include !*.key");
  assert.deepEqual(filesIn(`${volume}/copy`), ["sub/cache/c.txt", "sub/top/b.txt"]);
});

test("a pattern that would have no effect is refused, and one that matches nothing is named", async () => {
  write(`${volume}/typos`, ["a.key"]);
  for (const pattern of [
    "*.{key,pem}",
    "*.@(key|pem)",
    "{1..9}",
    "!a",
    "./a",
    "/",
    "a//b",
    "a\nb",
    `${volume}/typos/a`,
  ])
    for (const option of ["--exclude", "--include"])
      assert.match(await ends(2, `export typos -o no.tar ${option} ${pattern}`), /Nothing was done/);
  assert.match(await ends(0, "capture typos --exclude *.kye --exclude *.key"), /"\*.kye" matches nothing/);
});

test("a schedule keeps its excludes if a change names none, and drops some only if it is replaced", async () => {
  write(`${volume}/timed`, ["keys/id.key", "tmp/a.txt", "b.txt"]);
  const stored = async (flags: string) => {
    await ends(0, `capture timed ${flags}`);
    const [{ exclude, keep, intervalMs } = {}] = jsonLines(await ends(0, "--json schedules"));
    return [intervalMs, exclude, Object.values(keep ?? {}).join("")];
  };
  await client.captures.schedule("timed", 1_000_000, { exclude: ["keys"], keep: { last: 2, daily: 7 } });
  assert.deepEqual(await stored("--every 1h"), [3_600_000, ["keys"], "20700"]);
  assert.match(await ends(0, "schedules"), /--keep-daily 7, without the glob keys/);
  assert.match(await ends(2, "capture timed --every 1h --exclude tmp"), /--replace is needed to drop "keys"/);
  const added = await stored("--every 1h --keep-daily 3 --exclude keys --exclude *.o --exclude !a.o");
  assert.deepEqual(added, [3_600_000, ["gitignore://keys\n*.o\n!a.o"], "20300"]);
  assert.match(await ends(2, "capture timed --every 2h --exclude keys --exclude *.o"), /to drop "!a.o"/);
  assert.deepEqual(await stored("--every 1h"), added);
  assert.deepEqual(await stored("--every 2h --replace --keep-weekly 1"), [7_200_000, [], "00010"]);

  for (const file of fs.globSync(`${volume}/.safefile/captures/schedules/${"?".repeat(64)}`))
    fs.writeFileSync(file, "x");
  assert.match(await ends(2, "capture timed --every 1h"), /replace.*damaged/);
  assert.deepEqual(await stored("--every 1h --replace"), [3_600_000, [], ""]);
  await ends(0, "unschedule timed");
});

test("an exclude file may have 2 MiB", async () => {
  const lines = Array.from({ length: 2 ** 16 }, (_, at) => `*-of-project-${String(at).padStart(16, "0")}.*\n`).join("");
  assert.equal(lines.length, 2 * 2 ** 20);
  write(dir, ["long"], lines);
  write(dir, ["longer"], `${lines}a`);
  write(`${volume}/many`, ["a.txt", "sub/x-of-project-0000000000065535.o"]);
  await ends(0, "snapshot create many many --exclude-from long");
  assert.deepEqual(await exported("many --snapshot many"), ["a.txt"]);
  assert.match(await ends(2, "capture many --exclude-from longer"), /limit of an exclude file/);
});

test("a path with two meanings is refused, and each spelling in the refusal has one", async () => {
  for (const path of ["data.db", "test/data.db", "test/test/a"]) await client.write(path, path);
  const here = `${volume}/test`;
  const spellings = /write \/test\/data.db for the latter, or \/data.db for the former/;
  for (const line of ["rm data.db", "cat data.db"]) assert.match(await ends(2, line, here), spellings);
  assert.equal(await ends(0, "cat /data.db", here), "data.db");
  await ends(0, "rm /test/data.db", here);
  assert.match(await ends(2, "purge data.db --yes", here), spellings);

  assert.match(await ends(2, `cp data.db ${dir}/a`), new RegExp(`write /\\.${dir}/a\\.`));
  await ends(0, `cp data.db /.${dir}/a`);
  assert.deepEqual([fs.existsSync(`${volume}${dir}/a`), fs.existsSync(`${dir}/a`)], [true, false]);
});

test("a glob of the API leaves out what the same pattern of the command does", async () => {
  const taken = ["a.txt", "sub/top/b.txt"];
  const left = ["a.key", "sub/b.key", "sub/cache/c.txt", "sub/old (1)/d.txt", "top/e.txt", "vault/deep/f.txt"];
  const exclude = ["*.{key,pem}", "cache/", "old (1)", "/top", "vault/*"];
  const site = `${volume}/api`;
  write(site, [...taken, ...left]);
  await client.captures.run("api", { exclude });
  for (const name of left) assert.equal((await client.stat(`api/${name}`)).revision, 0n, name);
  const { snapshot } = await client.snapshots.create("api", "api-some", { exclude });
  assert.deepEqual([snapshot.exclude, await exported("api --snapshot api-some")], [exclude, taken]);
  const archive = await buffer(await client.exportTree("api", { exclude }));
  const names = execFileSync("tar", ["-tf", "-"], { input: archive, encoding: "utf8" });
  assert.deepEqual(names.match(/(?<=^api\/).*\.\w+$/gm)?.sort(), taken);

  await client.snapshots.create("api", "api-all");
  write(site, [...taken, ...left], "new");
  await client.runRestore("api", { tree: true, asOf: { snapshot: "api-all" }, exclude });
  const old = filesIn(site).filter((name) => fs.readFileSync(`${site}/${name}`, "utf8") === "old");
  assert.deepEqual(old, taken);
});
