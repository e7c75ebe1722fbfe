import assert from "node:assert/strict";
import { readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { readdir, readFile, realpath } from "node:fs/promises";
import { test } from "node:test";
import { runHere } from "../clients/in-process.js";
import { Relay } from "./relay.js";
import { plant, startSite, stateOf } from "./site.js";

const SWITCHES = Number(process.env.SAFEFILE_TEST_SWITCHES ?? 6);
const FILES = 12;
const { dir, volume, replica, cleanup, run, json, fails } = await startSite();
const served = (path: string): string => readFileSync(`${volume}/${path}/index`, "utf8");
const deploy = async (text: string, path: string, ...more: string[]) =>
  (await json("deploy", plant(`${dir}/${path}`, { index: text }), path, ...more)).at(-1)!;

test("a reader that follows the link sees one whole release, and never none", async () => {
  const local = `${dir}/www`;
  const build = (release: number) =>
    plant(local, Object.fromEntries(Array.from({ length: FILES }, (_, at) => [`${at % 3}/${at}`, String(release)])));
  await json("deploy", build(0), "www");
  const seen = new Set<string>();
  let isOver = false;
  const read = async (): Promise<void> => {
    while (!isOver) {
      const root = await realpath(`${volume}/www`);
      const names = (await readdir(root, { recursive: true })).filter((name) => name.includes("/"));
      const texts = new Set(await Promise.all(names.map((name) => readFile(`${root}/${name}`, "utf8"))));
      assert.deepEqual([names.length, texts.size], [FILES, 1]);
      seen.add([...texts].join());
    }
  };
  const switchAll = async (): Promise<void> => {
    for (let release = 1; release <= SWITCHES && !isOver; release++)
      await json("deploy", build(release), "www", "--keep", "3");
  };
  const end = (): void => {
    isOver = true;
  };
  await Promise.all([read().finally(end), switchAll().finally(end)]);
  assert(seen.size > SWITCHES / 2, `the reader saw only ${seen.size} releases`);
  assert.equal(readdirSync(`${volume}/www.releases`).length, 2 * 3);
});

test("a deploy copies unchanged files on the server, and the way back skips a release that was taken back", async () => {
  const local = plant(`${dir}/a`, { large: "x".repeat(100_000), l: "-> large", "e/": "" });
  await deploy("one", "a");
  assert.equal((await deploy("bad", "a")).sentBytes, 3);
  assert.deepEqual(await stateOf(`${volume}/a/`), await stateOf(local));
  assert.equal((await json("deploy", local, "a")).at(-1)?.switched, false);
  await fails(0, "releases", "a", "--back");
  assert.equal(served("a"), "one");
  assert.match(await fails(3, "releases", "a", "--back"), /no release before/);
  assert.deepEqual((await deploy("three", "a", "--dry-run")).removed, []);
  assert.deepEqual((await deploy("three", "a", "--keep", "2", "--dry-run")).removed, [2]);
  assert.deepEqual((await deploy("three", "a", "--keep", "2")).removed, [2]);
  await fails(0, "releases", "a", "--back");
  assert.equal(served("a"), "one");
  await fails(0, "releases", "a", "--to", "3");
  assert.match((await run("releases", "a")).stdout, /^3 .* a\.releases\/3 {2}current\n1 .*\n$/);
  await deploy("four", "a");
  for (const more of [["--dry-run"], []])
    assert.deepEqual((await json("deploy", local, "a", "--keep", "2", ...more)).at(-1)?.removed, [1]);
  assert.deepEqual(readdirSync(`${volume}/a.releases`), ["3", "3.json", "4", "4.json"]);
});

// The calls of a deploy: the check of the switch, the build, the switch.
for (const [skips, moment] of [
  [1, "build"],
  [2, "switch"],
] as const)
  test(`a deploy that another one overtakes before its ${moment} switches nothing, and leaves nothing`, async () => {
    await deploy("one", moment);
    const relay = await Relay.start(cleanup, replica.address);
    relay.before("ChangeTree", () => deploy("fast", moment), skips);
    const slow = plant(`${dir}/slow`, { index: "slow" });
    const { code, stderr } = await runHere(["deploy", slow, moment], { SAFEFILE_ADDRESS: relay.address });
    assert.deepEqual([code, /came first/.test(stderr)], [4, true], stderr);
    assert.equal(served(moment), "fast");
    assert.equal(readdirSync(`${volume}/${moment}.releases`).length, 4);
  });

test("a plain directory becomes the first release only on request, and is the way back", async () => {
  const before = await stateOf(plant(`${volume}/b`, { index: "old", "sub/x": "x" }));
  plant(`${volume}/b.releases`, { "7/theirs": "" });
  const local = plant(`${dir}/b`, { index: "new", "sub/x": "x" });
  assert.match(await fails(4, "deploy", local, "b"), /--replace-directory/);
  assert.match(await fails(4, "deploy", local, "b", "--replace-directory", "--exclude", "/sub"), /b\/sub is excluded/);
  plant(`${volume}/c`, { "in/out": "-> ../../shared", "in/within": "-> ../index" });
  assert.match(await fails(4, "deploy", local, "c", "--replace-directory"), /c\/in\/out would lead elsewhere/);
  await json("deploy", local, "b", "--replace-directory", "--dry-run");
  assert.deepEqual(await stateOf(`${volume}/b`), before);
  await json("deploy", local, "b", "--replace-directory");
  assert.deepEqual([readlinkSync(`${volume}/b`), served("b")], ["b.releases/9", "new"]);
  assert.deepEqual(readdirSync(`${volume}/b.releases/7`), ["theirs"]);
  await fails(0, "releases", "b", "--back");
  assert.deepEqual(await stateOf(`${volume}/b/`), before);
  writeFileSync(`${volume}/file`, "");
  await fails(4, "deploy", local, "file");
  await fails(2, "deploy", plant(`${dir}/empty`, {}), "b");
});
