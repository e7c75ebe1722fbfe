/** Restores in place, restores to another path, export and undo must agree on what a tree held at a moment. */
import assert from "node:assert/strict";
import { chmod, mkdir, readFile, readlink, rename, rm, stat, symlink, utimes, writeFile } from "node:fs/promises";
import path from "node:path";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { timestampDate } from "@bufbuild/protobuf/wkt";
import { OverwritePolicy } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { safefile, tempDir } from "../support/cli.js";
import { fc } from "../support/properties.js";
import { FIRST_SEED } from "../support/seed.js";
import { snapshotTree } from "../support/volume.js";
import { startWorld } from "../support/world.js";
import { now, planOf, run } from "./jobs.js";
import { tar } from "./tar/archives.js";

const RUNS = Number(process.env.SAFEFILE_TEST_RESTORE_TREES ?? 10);
const NAMES = ["a", "b", "c", "d/a", "d/b", "d/e/a"];
const labels = { agent: "bot" };

const cleanup = Cleanup.of({ after });
const { client, volume, replica } = await startWorld(cleanup);
const at = (name: string) => path.join(volume, name);
const write = (name: string, text: string) => client.write(name, Buffer.from(text), { labels });

type Point = Awaited<ReturnType<typeof now>>;
type Files = Record<string, string>;

async function plant(name: string, text: string, time?: Date): Promise<void> {
  await mkdir(path.dirname(at(name)), { recursive: true });
  await writeFile(at(name), text);
  if (time) await utimes(at(name), time, time);
}

async function filesIn(directory: string): Promise<Files> {
  await mkdir(directory, { recursive: true });
  const files: Files = {};
  for (const [name, { type }] of await snapshotTree(directory))
    if (type === "file") files[name] = await readFile(path.join(directory, name), "utf8");
  return files;
}

/** The paths below `top` that a job has left. Fails if any has failed. */
function leftBy({ lines, state }: Awaited<ReturnType<typeof run>>, top: string): string[] {
  assert.match(`${state}`, /^(SUCCEEDED|PARTIALLY_FAILED)$/);
  assert.ok(!lines.some((line) => line.startsWith("FAILED ")), lines.join());
  return lines.flatMap((line) => (line.startsWith("LEFT ") ? line.slice(`LEFT ${top}/`.length) : []));
}

/** Checks that an export and a copy of `top` have exactly `files`, and name exactly `unknown`. */
async function assertCopies(top: string, point: Point, files: Files, unknown: string[]): Promise<void> {
  const download = await client.exportTree(top, { asOf: timestampDate(point.value), allowIncomplete: true });
  const directory = await tempDir(cleanup);
  tar(directory, ["x"], await buffer(download));
  const named = download.warnings.map((each) => each.slice(top.length + 1, each.indexOf(" ")));
  assert.deepEqual([await filesIn(path.join(directory, top)), named], [files, unknown], "export");
  const copy = await run(client, { path: top, tree: true, point, targetPath: `${top}-copy` });
  assert.deepEqual([await filesIn(at(`${top}-copy`)), leftBy(copy, `${top}-copy`)], [files, unknown], "copy");
}

/** The same for a restore in place, after which the files of `unknown` are as they were before it. */
async function assertRestored(top: string, point: Point, files: Files, unknown: string[]): Promise<void> {
  const staying = Object.entries(await filesIn(at(top))).filter(([name]) => unknown.includes(name));
  const job = await run(client, { path: top, tree: true, point, deleteExtra: true });
  const expected = { ...files, ...Object.fromEntries(staying) };
  assert.deepEqual([await filesIn(at(top)), leftBy(job, top)], [expected, unknown], "in place");
}

const event = fc.record({
  verb: fc.constantFrom("write", "write", "write", "remove", "move", "move", "edit", "cp -p", "replace", "rm"),
  name: fc.constantFrom(...NAMES),
  other: fc.constantFrom(...NAMES),
});
type Event = typeof event extends fc.Arbitrary<infer Each> ? Each : never;

/** A change of one path. Undefined stands for no file. */
interface Change {
  readonly name: string;
  readonly isOutside: boolean;
  readonly before: string | undefined;
  readonly after: string | undefined;
  /** The other end of a move. */
  readonly partner?: string;
}

/** Makes the events happen, and returns their changes. Each content is written only once. */
async function happen(top: string, files: Files, events: readonly Event[], phase: string): Promise<Change[]> {
  const changes: Change[] = [];
  for (const [number, { verb, name, other }] of events.entries()) {
    const file = `${top}/${name}`;
    const text = `${phase} ${number}`;
    const before = files[name];
    const isGone = ["remove", "move", "rm"].includes(verb);
    if ((isGone && before === undefined) || (verb === "move" && name === other)) continue;
    await {
      write: () => write(file, text),
      remove: () => client.remove(file, { labels }),
      move: () => client.move(file, `${top}/${other}`, { labels, overwrite: true }),
      edit: () => plant(file, text),
      "cp -p": () => plant(file, text, new Date(Date.now() - 20 - number)),
      replace: () => plant(`${file}.new`, text, new Date(1e12)).then(() => rename(at(`${file}.new`), at(file))),
      rm: () => rm(at(file)),
    }[verb]();
    const isOutside = !["write", "remove", "move"].includes(verb);
    const own = { name, isOutside, before, after: isGone ? undefined : text };
    const moved = { name: other, isOutside, before: files[other], after: before, partner: name };
    for (const change of verb === "move" ? [{ ...own, partner: other }, moved] : [own]) {
      changes.push(change);
      if (change.after === undefined) delete files[change.name];
      else files[change.name] = change.after;
    }
  }
  return changes;
}

const UNKNOWN = Symbol("not known");

/** The model: what the manual says is known of a path at the point between its `early` and `late` changes. */
function heldAtPoint(early: readonly Change[], late: readonly Change[]): string | undefined | typeof UNKNOWN {
  const truth = early.at(-1)?.after;
  // The file of the point is still there, or the service has kept it.
  if (truth !== undefined && !late[0]?.isOutside) return truth;
  const newestRevision = early.findLast(({ isOutside }) => !isOutside)?.after;
  if (newestRevision !== undefined) return newestRevision;
  const first = late.find(({ isOutside }) => !isOutside);
  return (first ? first.before : late.at(-1)?.after) === undefined ? undefined : UNKNOWN;
}

/** An undo gives each path what the service first found there, unless another program has come between. */
async function assertUndone(top: string, point: Point, late: readonly Change[]): Promise<void> {
  const before = await filesIn(at(top));
  const undo = { case: "undo" as const, value: { labels, sinceTime: point.value } };
  const job = await run(client, { path: top, tree: true, point: undo });
  const left = [
    ...leftBy(job, top),
    ...job.items.flatMap((each) => (each.partial ? each.path.slice(top.length + 1) : [])),
  ];
  const files = await filesIn(at(top));
  const firstOf = (name: string) => late.findIndex((each) => each.name === name && !each.isOutside);
  const isBetween = ({ name, isOutside }: Change, place: number) =>
    isOutside && firstOf(name) >= 0 && firstOf(name) < place;
  const disturbed = new Set(late.filter(isBetween).map(({ name }) => name));
  for (const name of disturbed)
    for (const each of late) if (each.name === name && each.partner) disturbed.add(each.partner);
  for (const name of NAMES) {
    const first = late[firstOf(name)];
    const isNamed = left.includes(name);
    const isBack = files[name] === (first ? first.before : before[name]);
    const isTheirs = late.findLast((each) => each.name === name)?.isOutside && files[name] === before[name];
    assert.ok(disturbed.has(name) ? isBack || isNamed || isTheirs : isBack && !isNamed, `the undo of ${name}`);
  }
  // A file that was there at the point, has only moved since, and is there before the undo, is there after it, too.
  const had = Object.values(before);
  const has = Object.values(files);
  for (const { partner, after: text } of late)
    if (partner && text?.startsWith("early") && had.includes(text)) assert.ok(has.includes(text), `${text} is lost`);
}

test("random trees with writers past the service: all four ways agree with a model", {
  timeout: 120_000 + 5_000 * RUNS,
}, async () => {
  const events = fc.array(event, { minLength: 5, maxLength: 10 });
  const seen = { trees: 0, files: 0, unknown: 0, moves: 0 };
  const property = fc.asyncProperty(events, events, async (earlyEvents, lateEvents) => {
    const top = `random-${seen.trees++}`;
    const live: Files = {};
    await mkdir(at(top));
    await write(`${top}/kept`, "kept");
    const early = await happen(top, live, earlyEvents, "early");
    const point = await now();
    const late = await happen(top, live, lateEvents, "late");
    const files: Files = { kept: "kept" };
    const unknown: string[] = [];
    for (const name of NAMES) {
      const of = (changes: Change[]) => changes.filter((each) => each.name === name);
      const held = heldAtPoint(of(early), of(late));
      if (held === UNKNOWN) unknown.push(name);
      else if (held !== undefined) files[name] = held;
    }
    await assertCopies(top, point, files, unknown);
    await assertUndone(top, point, late);
    await assertRestored(top, point, files, unknown);
    seen.files += Object.keys(files).length - 1;
    seen.unknown += unknown.length;
    seen.moves += late.filter(({ partner }) => partner).length;
  });
  await fc.assert(property, { numRuns: RUNS, seed: FIRST_SEED, endOnFailure: true });
  assert.ok(seen.files > 0 && seen.unknown > 0 && seen.moves > 0, JSON.stringify(seen));
});

test("a backdated file counts from its change time, also once a later change has kept it as a revision", async () => {
  for (const name of ["live", "kept"]) await write(`dated/${name}`, "good");
  const between = timestampDate((await now()).value);
  const point = await now();
  for (const name of ["live", "kept", "new"]) await plant(`dated/${name}`, "bad", between);
  await write("dated/kept", "later");
  const { items } = await run(client, { path: "dated/live", point, dryRun: true });
  assert.match(items[0]?.note ?? "", /dated it earlier/);
  await assertCopies("dated", point, { live: "good", kept: "good" }, ["new"]);
  await assertRestored("dated", point, { live: "good", kept: "good" }, ["new"]);
});

test("the files of a directory that another program has moved there since are not known; a chmod is no move", async () => {
  for (const name of ["moved/sub/a", "moved/quiet/a", "next/a", "alone/a"]) await plant(name, name);
  const point = await now();
  await chmod(at("alone"), 0o750);
  const alone = await run(client, { path: "alone", tree: true, point });
  assert.deepEqual(alone.lines, ["UNCHANGED alone/a"]);
  await rm(at("moved/sub"), { recursive: true });
  await now();
  await rename(at("next"), at("moved/sub"));
  await assertCopies("moved", point, { "quiet/a": "moved/quiet/a" }, ["sub/a"]);
  await assertRestored("moved", point, { "quiet/a": "moved/quiet/a" }, ["sub/a"]);
});

test("a file that became a directory before the point, or the reverse, is what it was last", async () => {
  for (const name of ["types/to-directory", "types/to-file/in"]) await write(name, "of the service");
  await now();
  for (const name of ["to-directory", "to-file"]) await rm(at(`types/${name}`), { recursive: true });
  const files = { "to-directory/in": "outside", "to-file": "outside" };
  for (const [name, text] of Object.entries(files)) await plant(`types/${name}`, text);
  const point = await now();
  await plant("types/to-directory/later", "later");
  await assertCopies("types", point, files, ["to-directory/later"]);
  await assertRestored("types", point, files, ["to-directory/later"]);
});

test("a copy keeps modes, links and empty directories, and never takes a file that has changed since its plan", async () => {
  for (const name of ["private/a", "b"]) await plant(`copy/${name}`, "then", new Date(1e12));
  await mkdir(at("copy/empty"));
  await symlink("b", at("copy/link"));
  for (const name of ["private", "private/a"]) await chmod(at(`copy/${name}`), 0o700);
  const point = await now();
  const request = { path: "copy", tree: true, point, targetPath: "copied", keepTimes: true };
  const plan = await run(client, { ...request, dryRun: true });
  await plant("copy/b", "anew", new Date(1e12));
  assert.deepEqual(leftBy(await run(client, planOf(plan.id)), "copied"), ["b"]);
  assert.equal(await readlink(at("copied/link")), "b");
  assert.deepEqual(await filesIn(at("copied")), { "private/a": "then" });
  for (const name of ["private", "private/a"]) assert.equal((await stat(at(`copied/${name}`))).mode & 0o777, 0o700);
  assert.equal((await stat(at("copied/private/a"))).mtimeMs, 1e12);
  assert.ok((await stat(at("copied/empty"))).isDirectory());
  const one = { path: "copy/private/a", point, targetPath: "one", overwritePolicy: OverwritePolicy.IF_CHANGED };
  assert.deepEqual([(await run(client, one)).lines, (await run(client, one)).lines], [["RESTORED one"], ["KEPT one"]]);
});

test("a link that was made anew is named, with exit code 7 in place, in a copy and in an export", async () => {
  await write("links/v1", "1");
  const asOf = ["--as-of", timestampDate((await now()).value).toISOString()];
  await symlink("v2", at("links/current"));
  const restore = ["restore", "links", "--tree", ...asOf];
  const ways = [restore, [...restore, "--to", "links-copy"], ["export", "links", ...asOf, "--allow-incomplete"]];
  for (const { code, stderr } of await Promise.all(ways.map((args) => safefile(args, { address: replica.address })))) {
    assert.deepEqual([code, /current.* is not known/.test(stderr)], [7, true], stderr);
  }
});
