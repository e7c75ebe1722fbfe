/** Rebuilds that are interrupted, that meet damage, and whose history or directory has links in the way. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { type RebuildProgress, RebuildReport } from "../../../services/mirror/rebuild/report.js";
import { Filler } from "../../../services/volume/fill/filler.js";
import { startProgram } from "../../demo/program.js";
import { flip } from "../../integrity/verify/store.js";
import { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { findingsOf, mirrored, Origin } from "./origin.js";
import { liveTreeOf, onlyWhere } from "./trees.js";

const FILES = 600;
const text = (words: string): Buffer => Buffer.from(words);

const cleanup = Cleanup.of({ after });

let origin: Origin;
let outside: string;
let [early, whole]: Record<string, string>[] = [];

before(async () => {
  origin = await Origin.make(cleanup);
  const at = (name: string): string => path.join(origin.root, name);
  outside = origin.newName();
  fs.mkdirSync(outside);
  for (let file = 0; file < FILES; file++) {
    fs.mkdirSync(at(`many/${file % 20}`), { recursive: true });
    fs.writeFileSync(at(`many/${file % 20}/${file}`), randomBytes(3_000));
  }
  await using served = await origin.serve();
  const { client } = served;
  await client.captures.run("");
  await client.write("swapped/to-link/inner", text("was in a directory"));
  await client.link("swapped/to-directory", outside);
  await mirrored(client);
  // Another program exchanges both types, and no capture sees it.
  fs.rmSync(at("swapped/to-link"), { recursive: true });
  fs.rmSync(at("swapped/to-directory"));
  const swappedMs = Date.now();
  await until(() => Date.now() > swappedMs);
  await client.link("swapped/to-link", outside);
  await client.write("swapped/to-directory/inner", text("is in a directory"));
  await mirrored(client);
  early = await liveTreeOf(origin.root);
  await client.upload("large", randomBytes(3 * 1024 * 1024));
  await mirrored(client);
  whole = await liveTreeOf(origin.root);
});

/** A report that fails the rebuild when `step` begins. */
const endingAt = (step: RebuildProgress["step"]) =>
  class extends RebuildReport {
    override begin(next: RebuildProgress["step"], total?: number, totalBytes?: number): RebuildProgress {
      if (next === step) throw new Error("interrupted");
      return super.begin(next, total, totalBytes);
    }
  };

/** A copy of the mirror, with its packs by size, the largest first. */
function copyOfMirror() {
  const copy = origin.newName();
  fs.cpSync(origin.mirror, copy, { recursive: true });
  const packs = fs.globSync(`${copy}/packs/*`).sort((left, right) => fs.statSync(right).size - fs.statSync(left).size);
  return { copy, from: pathToFileURL(copy).href, packs };
}

test("I12: where heads contradict each other the later one counts, and nothing is written through a link", async () => {
  const { root, lines, losses } = await origin.rebuild();
  assert.deepEqual([await liveTreeOf(root), losses, fs.readdirSync(outside)], [whole, [], []]);
  assert.equal(lines.filter((line) => line.startsWith("left out: ")).length, 2);
});

test("I12: a rebuild that goes on replaces the links that it finds, and follows none", async () => {
  const directory = origin.newName();
  await assert.rejects(origin.rebuild({}, { directory }, endingAt("write")), /interrupted/);
  const victim = origin.newName();
  fs.writeFileSync(victim, "untouched");
  fs.mkdirSync(`${directory}/many/1`, { recursive: true });
  fs.symlinkSync(outside, `${directory}/many/0`);
  fs.symlinkSync(victim, `${directory}/many/1/1`);
  fs.linkSync(victim, `${directory}/large`);
  await origin.rebuild({}, { directory });
  assert.deepEqual(await liveTreeOf(directory), whole);
  assert.deepEqual([fs.readdirSync(outside), fs.readFileSync(victim, "utf8")], [[], "untouched"]);
});

test("I12: the filler refuses paths that leave the tree, or lead through a link", async () => {
  const directory = origin.newName();
  fs.mkdirSync(`${directory}/.safefile`, { recursive: true });
  fs.mkdirSync(`${directory}/a`);
  fs.symlinkSync(outside, `${directory}/link`);
  const paths = [
    `../${path.basename(outside)}/x`,
    `${outside}/x`,
    "link/x",
    ".safefile/x",
    "a/../.safefile/x",
    "a\0b",
    "",
  ];
  await using filler = await Filler.open(directory, "local");
  const { problems } = await filler.run(paths.map((path) => ({ is: "file", path, offset: 0, bytes: [] })));
  assert.deepEqual(
    problems.map(({ path }) => path),
    paths,
  );
  assert.deepEqual([fs.readdirSync(outside), fs.readdirSync(`${directory}/.safefile`)], [[], []]);
});

test("an interrupted rebuild is served by no replica, and goes on from each step", async () => {
  const directory = origin.newName();
  const inodesOf = () => fs.globSync(`${directory}/.safefile/history/packs/*`).map((name) => fs.statSync(name).ino);
  let fetched: number[] = [];
  for (const step of ["fetch", "plan", "write", "audit", "flush"] as const) {
    await assert.rejects(origin.rebuild({}, { directory }, endingAt(step)), /interrupted/);
    await assert.rejects(origin.serve(directory), /rebuild of the volume is under way, or was interrupted/);
    if (step === "plan") fetched = inodesOf();
  }
  await assert.rejects(origin.rebuild({ path: "many" }, { directory }), /from a rebuild without --as-of/);
  const { lines } = await origin.rebuild({}, { directory });
  assert.match(lines[0]!, /^Going on/);
  assert.deepEqual([await liveTreeOf(directory), inodesOf()], [whole, fetched]);
  assert.equal(fs.existsSync(`${directory}/.safefile/rebuild`), false);
});

test("a rebuild is alone in its directory, and after kill -9 writes no pack's files twice", async () => {
  const directory = origin.newName();
  const args = ["rebuild", directory, "--from", origin.url];
  const first = startProgram({ cleanup, main: "services/server/main.js", args, cwd: outside });
  await until(() => fs.existsSync(`${directory}/.safefile/history`), 60_000);
  first.signal("SIGSTOP");
  await assert.rejects(origin.rebuild({}, { directory }), /Another rebuild is at work/);
  first.signal("SIGKILL");
  await first.exited;

  await assert.rejects(origin.rebuild({}, { directory }, endingAt("flush")), /interrupted/);
  const changedNs = () => fs.statSync(`${directory}/many/0/0`, { bigint: true }).ctimeNs;
  const before = changedNs();
  const { files } = await origin.rebuild({}, { directory });
  assert.deepEqual([await liveTreeOf(directory), changedNs(), files], [whole, before, FILES + 2]);
});

test("a damaged pack costs only the files with bytes in the damaged block, and each is named", async () => {
  const { from, packs } = copyOfMirror();
  // The first holds the large file, the second the many small ones.
  for (const pack of packs.slice(0, 2)) flip(pack, Math.floor(0.8 * fs.statSync(pack).size));
  const { root, losses } = await origin.rebuild({ from });
  const tree = await liveTreeOf(root);
  const gone = Object.keys(whole!).filter((name) => !(name in tree));
  assert.deepEqual(losses.flatMap((line) => /^lost: "(.*?)"/.exec(line)?.[1] ?? []).sort(), gone.sort());
  assert.ok(gone.includes("large") && gone.length > 1 && gone.length < FILES / 2, `${gone.length} files are gone`);
  for (const [name, line] of Object.entries(tree)) assert.equal(line, whole![name]);
  assert.equal(losses.filter((line) => /is damaged in the mirror/.test(line)).length, 2);
  await using served = await origin.serve(root);
  assert.notDeepEqual(await findingsOf(served.client), []);
});

test("a state that lacks a file or does not read is passed over, and that counts as a loss", async () => {
  const { copy, from, packs } = copyOfMirror();
  fs.rmSync(packs[0]!);
  const older = await origin.rebuild({ from });
  assert.deepEqual(await liveTreeOf(older.root), early);
  assert.match(older.losses.join("\n"), /^lost: the changes after .* lacks 1 file.*--allow-incomplete/);

  fs.rmSync(packs[1]!);
  fs.copyFileSync(packs[0]!.replace(copy, origin.mirror), packs[0]!);
  const directory = origin.newName();
  await assert.rejects(origin.rebuild({ from }, { directory }), /--allow-incomplete takes it with .* --as-of /);
  assert.equal(fs.existsSync(directory), false);
  const states = fs.globSync(`${copy}/manifests/*`).sort();
  // The first state is from before the capture.
  const empty = states.filter((name) => fs.statSync(name).size < fs.statSync(states.at(-3)!).size);
  for (const name of empty) fs.rmSync(name);
  await assert.rejects(origin.rebuild({ from }), /no whole state.*--allow-incomplete/);
  const incomplete = await origin.rebuild({ from, allowIncomplete: true });
  assert.deepEqual(
    onlyWhere(await liveTreeOf(incomplete.root), /^(large|swapped)/),
    onlyWhere(whole!, /^(large|swapped)/),
  );
  assert.equal(incomplete.losses.filter((line) => /^lost: "many\//.test(line)).length, FILES);

  const other = copyOfMirror();
  flip(fs.globSync(`${other.copy}/manifests/*`).sort().at(-1)!, 100);
  assert.match((await origin.rebuild({ from: other.from })).losses[0]!, /cannot be read/);
});
