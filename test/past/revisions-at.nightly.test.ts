/** `revisionsAt`, held against `Timeline` on random histories with moves, purges, captures and damage. */
import assert from "node:assert/strict";
import { readdirSync, rmSync } from "node:fs";
import { test } from "node:test";
import fc from "fast-check";
import type { FilePath } from "../../services/model/paths/path.js";
import { isCaptured } from "../../services/model/snapshot.js";
import { withCaptures } from "../../services/past/lacking.js";
import { type RevisionOrError, revisionsAt } from "../../services/past/revisions-at.js";
import type { Point } from "../../services/read/query/timeline.js";
import { capture, plant } from "../capture/engine/fixture.js";
import { pack, policy, prune } from "../history/kept.js";
import { snap } from "../history/snapshots/fixture.js";
import { type Core, toRemove, toWrite, World } from "../support/core.js";
import { FIRST_SEED } from "../support/seed.js";

const FILES = ["t/a", "t/b", "t/d/c", "t/d.e"] as FilePath[];
const PATHS = [...FILES, "t", "t/d", "t/never"] as FilePath[];
const ACTS = [
  "write",
  "write",
  "write",
  "write all",
  "remove",
  "edit",
  "lose",
  "capture",
  "pack",
  "move",
  "purge",
] as const;

/** A snapshot alone decides about its captured paths, so their answers need not have the later revisions. */
function canonicalFormOf(answer: RevisionOrError, path: FilePath, { snapshot }: Point): unknown {
  if ("error" in answer) return (answer.error as Error).constructor.name;
  const { head, revision, next, undated } = answer;
  const later = snapshot && isCaptured(snapshot, path) ? [] : [head?.change.revision, next?.revision, next?.kind];
  return [revision?.revision, revision?.operation, revision?.kind, undated?.revision, ...later];
}

/** Returns how many of the answers were errors. */
async function compare(core: Core, points: readonly Point[]): Promise<number> {
  let errors = 0;
  for (const [number, each] of points.entries()) {
    const point = await withCaptures({ ...each, askedMs: Date.now() }, "t", await core.history.catalog());
    const answers = await revisionsAt(
      core,
      PATHS.map((path) => ({ path })),
      point,
    );
    for (const [at, path] of PATHS.entries()) {
      const alone = await core.timeline.at(path, point).catch((error: unknown) => ({ error }));
      if ("error" in alone) errors += 1;
      const [found, wanted] = [answers[at]!, alone].map((answer) => canonicalFormOf(answer, path, point));
      assert.deepEqual(found, wanted, `${path} at point ${number}`);
    }
  }
  return errors;
}

test("each path has the timeline's revision at times, operations and snapshots, also if revisions are gone", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  const acts = fc.sample(fc.tuple(fc.constantFrom(...ACTS), fc.constantFrom(...FILES)), {
    seed: FIRST_SEED,
    numRuns: 40,
  });
  const points: Point[] = [];
  const change = async (paths: readonly FilePath[], text: string) => {
    const operation = (await core.changeAll(paths.map((path) => toWrite(path, text)))).record ?? assert.fail();
    const at = { timeMs: operation.timeMs, askedMs: 0 };
    points.push({ ...at, timeMs: at.timeMs - 1 }, at, { ...at, operation });
  };
  await change(FILES, "first");
  for (const [number, [act, path]] of acts.entries()) {
    if (act === "write" || act === "remove") await change([path], String(number));
    if (act === "write all") await change(FILES, String(number));
    if (act === "remove") await core.remove(path);
    if (act === "edit") plant(world.root, { [path]: "outside".repeat(number + 1) });
    if (act === "lose") rmSync(`${world.root}/${path}`, { force: true });
    if (act === "capture" || number % 16 === 7) await capture(core, "t" as FilePath);
    const other = FILES[(FILES.indexOf(path) + 1) % FILES.length]!;
    if (act === "move" || act === "purge") await change([path], String(number));
    if (act === "move") {
      const arrival = { ...toRemove(other), kind: "MOVE", source: { from: "path", path } } as const;
      await core.changeAll([{ ...toRemove(path), kind: "MOVE" }, arrival]);
    }
    if (act === "purge") {
      await core.remove(path);
      await core.history.purge({ path, revision: 0, isRecursive: false, dryRun: false, permitEdit: () => undefined });
    }
    if (act === "pack") await pack(core);
    points.push({ timeMs: Date.now(), askedMs: 0 });
    if (number % 8 !== 7) continue;
    const snapshot = await snap(core, `s${number}`);
    for (const uncaptured of [[], ["t/d"]])
      points.push({ timeMs: snapshot.timeMs, askedMs: 0, snapshot: { ...snapshot, uncaptured } });
  }
  for (const text of ["late", "later", "last"]) await change(FILES, text);
  await core.announced();
  assert.equal(await compare(core, points), 0);

  await pack(core);
  await core.history.setPolicies(() => [policy({ last: 1 })]);
  await prune(core);
  assert((await compare(await world.core(), points)) > 0, "retention has removed nothing");

  const packs = `${world.root}/.safefile/history/packs`;
  const listed = (await core.history.manifests.current()).manifest.packs.map(({ name }) => name);
  await change(FILES.slice(0, 1), "after");
  await pack(core);
  for (const name of readdirSync(packs)) if (listed.includes(name)) rmSync(`${packs}/${name}`);
  assert((await compare(await world.core(), points)) > 0, "no revision is lost");
});
