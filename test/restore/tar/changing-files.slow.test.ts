/** An export of the live tree takes the files of other programs as they are. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { plant } from "../../capture/engine/fixture.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempDir } from "../../support/cli.js";
import { startWorld } from "../../support/world.js";
import { tar } from "./archives.js";

const cleanup = Cleanup.of({ after });
const { client, volume } = await startWorld(cleanup);

/** More than the connection buffers, so that an export waits in this file for its reader. */
const BLOCKING = Buffer.alloc(32 << 20, "a");
/** More entries than an export reads ahead. */
const FILLER = Object.fromEntries(Array.from({ length: 64 }, (_, at) => [`b/${at}`, ""]));

/** Exports `tree`, runs `meanwhile` before the turn of `tree/z`, and unpacks the archive. Returns its path of `z`. */
async function exportedWhile(tree: string, meanwhile: (live: string) => unknown): Promise<string> {
  plant(`${volume}/${tree}`, { a: BLOCKING, ...FILLER });
  const download = await client.exportTree(tree);
  await meanwhile(`${volume}/${tree}/z`);
  const local = await tempDir(cleanup);
  tar(local, ["x"], Buffer.from(await download.bytes(Number.POSITIVE_INFINITY)));
  return `${local}/${tree}/z`;
}

function textsIn(directory: string): Record<string, string> {
  const textOf = (path: string) =>
    fs.lstatSync(path).isSymbolicLink() ? `-> ${fs.readlinkSync(path)}` : fs.readFileSync(path, "latin1");
  const entries = fs.readdirSync(directory, { recursive: true, withFileTypes: true });
  const paths = entries.filter((each) => !each.isDirectory()).map(({ parentPath, name }) => `${parentPath}/${name}`);
  return Object.fromEntries(paths.map((path) => [path.slice(directory.length + 1), textOf(path)]));
}

test("a file that changes, is replaced or vanishes before its turn comes as it is then", async () => {
  const names = ["grown", "shrunk", "replaced", "gone", "link", "directory", "moved/first", "linked/file", "twin"];
  plant(`${volume}/kinds/z`, Object.fromEntries(names.map((name) => [name, "old"])));
  fs.linkSync(`${volume}/kinds/z/moved/first`, `${volume}/kinds/z/second`);
  fs.linkSync(`${volume}/kinds/z/twin`, `${volume}/kinds/z/twin2`);
  const more = randomBytes(1_500_000).toString("latin1");
  const copy = await exportedWhile("kinds", (live) => {
    fs.appendFileSync(`${live}/grown`, more, "latin1");
    fs.truncateSync(`${live}/shrunk`, 0);
    fs.writeFileSync(`${volume}/next`, "newer");
    fs.renameSync(`${volume}/next`, `${live}/replaced`);
    for (const name of ["gone", "link", "directory", "linked"]) fs.rmSync(`${live}/${name}`, { recursive: true });
    fs.symlinkSync("grown", `${live}/link`);
    fs.mkdirSync(`${live}/directory`);
    fs.symlinkSync(".", `${live}/linked`);
    fs.renameSync(`${live}/moved`, `${volume}/elsewhere`);
  });
  const same = { second: "old", twin: "old", twin2: "old" };
  assert.deepEqual(textsIn(copy), { grown: `old${more}`, shrunk: "", replaced: "newer", link: "-> grown", ...same });
  assert.equal(fs.statSync(`${copy}/twin`).nlink, 2);
});

test("a later transaction stays out, whatever other programs do before and after it", async () => {
  await client.write("mixed/z/known", Buffer.from("written"));
  await client.write("mixed/z/again", Buffer.from("written"));
  await client.remove("mixed/z/again");
  const names = ["before", "after", "known", "again", "gone"];
  plant(`${volume}/mixed/z`, Object.fromEntries([...names, "captured"].map((name) => [name, "old"])));
  await client.write("mixed/z/own", Buffer.from("old"));
  const copy = await exportedWhile("mixed", async (live) => {
    for (const name of ["before", "again", "captured"]) fs.appendFileSync(`${live}/${name}`, " and more");
    fs.rmSync(`${live}/gone`);
    await client.captures.run("mixed/z/captured");
    fs.appendFileSync(`${live}/captured`, " still");
    await client.transaction((tx) => {
      for (const name of [...names.filter((each) => each !== "again"), "own"]) tx.write(`mixed/z/${name}`, "later");
    });
    fs.appendFileSync(`${live}/after`, " and more");
    await client.write("mixed/z/known", Buffer.from("latest"));
  });
  const grown = { before: "old and more", again: "old and more", captured: "old and more still" };
  assert.deepEqual(textsIn(copy), { ...grown, after: "old", known: "old", own: "old" });
});

test("a large file in use that is rewritten in the middle of its transfer comes whole", async () => {
  plant(`${volume}/large`, { file: BLOCKING });
  const chunks: Uint8Array[] = [];
  for await (const chunk of await client.exportTree("large"))
    if (chunks.push(chunk) === 2) fs.writeFileSync(`${volume}/large/file`, Buffer.alloc(BLOCKING.length + 1, "b"));
  const local = await tempDir(cleanup);
  tar(local, ["x"], Buffer.concat(chunks));
  assert(BLOCKING.equals(fs.readFileSync(`${local}/large/file`)));
});

test("a file that is too large to be read ahead is looked at again at its turn", async () => {
  plant(`${volume}/huge`, { a: BLOCKING, b: "" });
  fs.truncateSync(`${volume}/huge/b`, 2 ** 31);
  const chunks: Uint8Array[] = [];
  for await (const chunk of await client.exportTree("huge"))
    if (chunks.push(chunk) === 2) fs.writeFileSync(`${volume}/huge/b`, "small");
  assert.equal(String(tar(volume, ["xO", "huge/b"], Buffer.concat(chunks))), "small");
});

test("an export of a point takes no later state", async () => {
  plant(`${volume}/point`, { a: BLOCKING, ...FILLER, z: "old" });
  const asOf = { operation: (await client.write("point/own", Buffer.from("own"))).operationId };
  const download = await client.exportTree("point", { asOf });
  fs.appendFileSync(`${volume}/point/z`, " and more");
  await assert.rejects(buffer(download), /point\/z has no revision, and was changed/);
});
