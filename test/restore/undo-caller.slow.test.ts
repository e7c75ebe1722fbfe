/** An undo takes back what one caller did in a span of time and below a path, and nothing that others did. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { after, test } from "node:test";
import { timestampDate } from "@bufbuild/protobuf/wkt";
import { AdminService, RestoreAction, SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { safefile, tempDir } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { fc } from "../support/properties.js";
import { FIRST_SEED } from "../support/seed.js";
import { Guarded } from "../system/guarded.js";
import { now, planOf, type Request, run, undoOf } from "./jobs.js";
import { assertUndone, FOLDERS, Story, stories } from "./undo-model.js";

const RUNS = Number(process.env.SAFEFILE_TEST_UNDO_STORIES ?? 12);
/** The default run repeats the same stories. A longer run searches new ones. */
const SEED = RUNS > 12 ? FIRST_SEED : 6_735_159;
const RULES = `
  permit (principal in Safefile::Group::"all", action, resource);
  permit (principal, action, resource in Safefile::Path::"tenant");
  permit (principal, action == Safefile::Action::"read", resource in Safefile::Path::"public");`;

const cleanup = Cleanup.of({ after });
const directory = await tempDir(cleanup);
const identityFile = path.join(directory, "identities.yaml");
const tokens = ["admin", "worker", "intake", "tenant"].map((name) => ({
  name,
  groups: name === "tenant" ? [] : ["all"],
  sha256: createHash("sha256").update(name).digest("hex"),
}));
writeFileSync(identityFile, JSON.stringify({ tokens }));
writeFileSync(path.join(directory, "token"), "admin");
const site = await Guarded.prepare(cleanup, RULES, {});
const { address } = await site.start({ identityFile });
function as(token: string): SafefileClient {
  return cleanup.closing(new SafefileClient({ address, token }));
}
const [admin, worker, intake, tenant] = [as("admin"), as("worker"), as("intake"), as("tenant")];
const at = (name: string) => path.join(site.volume, name);
const command = (...args: string[]) =>
  safefile(args, { address, env: { SAFEFILE_TOKEN_FILE: path.join(directory, "token") } });

function filesIn(top: string): Record<string, string> {
  const files = readdirSync(at(top), { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const paths = files.map(({ parentPath, name }) => path.join(parentPath, name));
  return Object.fromEntries(paths.map((each) => [path.relative(at(top), each), readFileSync(each, "utf8")]));
}

type Time = Awaited<ReturnType<typeof now>>;
const ofWorker = (top: string, since: Time, until?: Time): Request => ({
  path: top,
  tree: true,
  point: { case: "undo", value: { identity: "token:worker", sinceTime: since.value, untilTime: until?.value } },
});

test("random stories of several callers: the undo of one agrees with a model", {
  timeout: 120_000 + 5_000 * RUNS,
}, async () => {
  const seen = { stories: 0, back: 0, named: 0, outside: 0 };
  const property = fc.asyncProperty(stories, fc.constantFrom("", ...FOLDERS), async (events, folder) => {
    const top = `story-${seen.stories++}`;
    const story = new Story({ worker, intake }, site.volume, top);
    await story.begin(events.before);
    const since = await now();
    await story.tell(events.during, true);
    const until = await now();
    await story.tell(events.later, false);
    const before = filesIn(top);
    assert.deepEqual(before, story.files);

    const request = ofWorker(path.join(top, folder), since, until);
    const plan = await run(admin, { ...request, dryRun: true });
    const { id, lines, items } = await run(admin, seen.stories % 2 ? request : planOf(plan.id));
    assert.deepEqual([lines, lines.filter((line) => line.startsWith("FAILED"))], [plan.lines, []]);
    const files = filesIn(top);
    const named = items.flatMap(({ action, partial, path }) =>
      action === RestoreAction.LEFT || partial ? path.slice(`${top}/`.length) : [],
    );
    const changed = assertUndone(story, folder, files, named);
    seen.back += changed.length;
    seen.named += named.length;
    seen.outside += changed.filter((name) => !name.startsWith(folder)).length;

    const again = await run(admin, { ...request, dryRun: true });
    assert.deepEqual(
      again.items
        .filter(({ path: name }) => name.slice(top.length + 1) in { ...before, ...files })
        .map(({ note }) => note)
        .filter((note) => !note),
      [],
      `a second undo changes files: ${again.lines}`,
    );
    await run(admin, { ...undoOf(id), path: request.path } as Request);
    assert.deepEqual(filesIn(top), before, "the undo of the undo");
  });
  await fc.assert(property, { numRuns: RUNS, seed: SEED, endOnFailure: true });
  assert.ok(seen.back > 0 && seen.named > 0, JSON.stringify(seen));
  if (RUNS > 12) console.log(seen);
});

test("files that passed the same temporary name do not depend on each other", async () => {
  const names = ["a/1", "a/2", "b/1"];
  for (const name of names) await intake.write(`hub/${name}`, "good");
  const since = await now();
  for (const name of names) {
    await worker.write("hub/tmp", "ruined");
    await worker.move("hub/tmp", `hub/${name}`, { overwrite: true });
  }
  await intake.write("hub/a/2", "newer");
  await intake.write("hub/tmp", "theirs");
  assert.deepEqual((await run(admin, ofWorker("hub/a", since))).lines, ["LEFT hub/a/2", "RESTORED hub/a/1"]);
  assert.deepEqual(filesIn("hub"), { "a/1": "good", "a/2": "newer", "b/1": "ruined", tmp: "theirs" });
  assert.deepEqual((await run(admin, ofWorker("hub", since))).lines, ["LEFT hub/a/2", "RESTORED hub/b/1"]);
});

test("a move that has stayed also stays in a second undo, after its temporary name has gone back", async () => {
  for (const name of ["tmp", "from"]) await intake.write(`again/${name}`, name);
  const since = await now();
  await worker.remove("again/tmp");
  await worker.move("again/from", "again/tmp");
  await worker.move("again/tmp", "again/to");
  await intake.write("again/from", "newer");
  for (const round of ["first", "second"]) {
    await run(admin, ofWorker("again", since));
    assert.deepEqual(filesIn("again"), { tmp: "tmp", from: "newer", to: "from" }, round);
  }
});

test("a moved tree goes back with its directories, from either end, however it was moved", async () => {
  const ways = {
    plain: (from: string, to: string) => worker.move(from, to),
    large: (from: string, target: string) => worker.changeTree([{ action: "move", path: from, target }]),
    batches: (from: string, target: string) => worker.treeJobs.run({ action: "move", path: from, target }),
  };
  for (const [way, move] of Object.entries(ways))
    for (const end of ["old", "new"]) {
      const top = `${way}-${end}`;
      await intake.write(`${top}/old/sub/file`, "good");
      await intake.makeDirectory(`${top}/old/empty`);
      const since = await now();
      await move(`${top}/old`, `${top}/between`);
      await move(`${top}/between`, `${top}/new`);
      await worker.write(`${top}/beside`, "stays");
      const { state, lines } = await run(admin, ofWorker(`${top}/${end}`, since));
      assert.deepEqual(
        [state, readdirSync(at(top), { recursive: true }).sort()],
        ["SUCCEEDED", ["beside", "old", "old/empty", "old/sub", "old/sub/file"]],
        `${top}: ${lines}`,
      );
    }
});

test("the undo of a capture stays in its folder, except for files that were moved across its border", async () => {
  for (const name of ["photos/gone", "photos/out", "reports/edited", "reports/in"])
    await intake.write(`co/${name}`, name);
  await admin.captures.run("co");
  rmSync(at("co/photos/gone"));
  writeFileSync(at("co/reports/edited"), "work");
  writeFileSync(at("co/reports/new"), "work");
  mkdirSync(at("co/trash"));
  renameSync(at("co/photos/out"), at("co/trash/out"));
  renameSync(at("co/reports/in"), at("co/photos/in"));
  await admin.captures.run("co");
  const { operationId } = await admin.getRevision("co/photos/gone", 0);
  const { progress } = await admin.runUndo("co/photos", { operationId });
  assert.deepEqual(filesIn("co"), {
    "photos/gone": "photos/gone",
    "photos/out": "photos/out",
    "reports/edited": "work",
    "reports/in": "reports/in",
    "reports/new": "work",
  });
  assert.deepEqual([progress?.complete, existsSync(at("co/trash"))], [true, false]);
});

test("the undo of an undo also takes the other end of a move along", async () => {
  await intake.write("twice/a/file", "good");
  const since = await now();
  await worker.move("twice/a/file", "twice/b/file");
  const { id } = await run(admin, ofWorker("twice/a", since));
  await run(admin, { ...undoOf(id), path: "twice/b" } as Request);
  assert.deepEqual(filesIn("twice"), { "b/file": "good" });
});

test("an undo has the rights of its caller, also at the other end of a move", async () => {
  for (const name of ["tenant/own", "tenant/to-public", "tenant/to-secret", "secret/in"])
    await intake.write(name, name);
  const since = await now();
  await worker.write("tenant/own", "ruined");
  await worker.move("tenant/to-public", "public/x");
  await worker.move("tenant/to-secret", "secret/x");
  await worker.move("secret/in", "tenant/arrived");
  for (const top of ["", "secret"])
    await assert.rejects(run(tenant, ofWorker(top, since)), { reason: "PERMISSION_DENIED" });
  const { lines, items } = await run(tenant, ofWorker("tenant", since));
  assert.deepEqual(lines, [
    "FAILED public/x",
    "LEFT tenant/arrived",
    "LEFT tenant/to-public",
    "LEFT tenant/to-secret",
    "RESTORED tenant/own",
  ]);
  assert.doesNotMatch(items.map(({ note, error }) => note + error?.message).join(), /secret\//);
  assert.deepEqual(filesIn("tenant"), { own: "tenant/own", arrived: "secret/in" });
  assert.deepEqual([filesIn("public"), filesIn("secret")], [{ x: "tenant/to-public" }, { x: "tenant/to-secret" }]);
});

test("the undo of a deployed path covers its releases, and refuses a part of one", async () => {
  const local = await tempDir(cleanup);
  const deploy = async (text: string) => {
    writeFileSync(path.join(local, "index"), text);
    assert.equal((await command("deploy", local, "www")).code, 0);
  };
  await deploy("one");
  const since = timestampDate((await now()).value);
  await deploy("second");
  const changes = { identity: "token:admin", since };
  await assert.rejects(admin.undo("www/index", changes), { message: /undo in all of www/ });
  await admin.runUndo("www", changes);
  assert.deepEqual([readFileSync(at("www/index"), "utf8"), existsSync(at("www.releases/2/index"))], ["one", false]);
});

test("the command names later changes and exits with 7, and needs a caller and a beginning", async () => {
  for (const name of ["a", "b", "c"]) await intake.write(`cli/${name}`, "good");
  const since = timestampDate((await now()).value).toISOString();
  for (const name of ["a", "b"]) await worker.write(`cli/${name}`, "ruined");
  await intake.write("cli/b", "newer");
  const until = timestampDate((await now()).value).toISOString();
  await worker.write("cli/c", "mended");
  const refused = [
    ["--identity", "token:worker"],
    ["--identity", "", "--label", "a=b"],
  ];
  for (const { code } of await Promise.all(refused.map((args) => command("undo", "cli", ...args))))
    assert.equal(code, 2);
  const { code, stdout } = await command(
    "undo",
    "cli",
    "--identity",
    "token:worker",
    "--since",
    since,
    "--until",
    until,
  );
  assert.match(stdout, /cli\/b.*token:intake changed it afterwards/);
  assert.deepEqual([code, filesIn("cli")], [7, { a: "good", b: "newer", c: "mended" }]);
});

test("the command's restore of a directory is one call, which has the rights of a tree", async () => {
  await intake.write("audited/a", "good");
  const asOf = timestampDate((await now()).value);
  await intake.remove("audited", { recursive: true });
  assert.equal((await command("restore", "audited", "--as-of", asOf.toISOString())).code, 0);
  await eventually(async () => {
    const { events } = await admin.call(AdminService.method.listAuditEvents, {
      path: "audited",
      method: "StartRestore",
    });
    assert.deepEqual([...new Set(events.map(({ reason }) => reason))], [0]);
  });
  assert.deepEqual(filesIn("audited"), { a: "good" });
});
