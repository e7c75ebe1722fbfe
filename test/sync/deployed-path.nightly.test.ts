/** A deployed path is the tree that it shows: for rights, for content rules, and for the commands that read it. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { deploy as deployTree, RecoveryService, releases, switchRelease, sync } from "@safefile/client";
import { runHere } from "../clients/in-process.js";
import { clientOf } from "../monitoring/audit/events.js";
import { now, run, watch } from "../restore/jobs.js";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { Guarded } from "../system/guarded.js";
import { plant } from "./site.js";

const RULES = `
forbid (principal == Safefile::Identity::"token:amy", action, resource in Safefile::Path::"closed.releases");
permit (principal, action, resource);
forbid (principal == Safefile::Identity::"token:amy", action == Safefile::Action::"administer", resource);
forbid (principal == Safefile::Identity::"token:amy", action, resource in Safefile::Path::"site/www/admin");`;
const CONTENT_RULES = [
  { name: "apps", paths: "apps/*/{www,beta}/**/*.json", format: "json" },
  { name: "open", paths: "open/*/www/**/*.json", format: "json", linksAllowed: true },
  { name: "small", paths: "small", sizeBytesMax: 3 },
  { name: "everywhere", paths: "**/*.toml", format: "toml" },
];
const denied = { reason: "PERMISSION_DENIED" };
const data = Buffer.from("x");

const cleanup = Cleanup.of({ after });
const [guarded, dir] = await Promise.all([Guarded.prepare(cleanup, RULES, { amy: [], ops: [] }), tempDir(cleanup)]);
const { volume } = guarded;
writeFileSync(`${dir}/rules.yaml`, JSON.stringify({ rules: CONTENT_RULES }));
const replica = await guarded.start({ contentRulesFile: `${dir}/rules.yaml` });
const amy = clientOf(cleanup, replica, "amy");
const ops = clientOf(cleanup, replica, "ops");
for (const name of ["amy", "ops"]) writeFileSync(`${dir}/${name}`, name, { mode: 0o600 });

/** All that a command prints, which must end with `code`. */
async function ends(code: number, line: string, as = "ops"): Promise<string> {
  const args = ["--token-file", `${dir}/${as}`, ...line.split(" ")];
  const { stdout, stderr, ...ended } = await runHere(args, { SAFEFILE_ADDRESS: replica.address });
  assert.equal(ended.code, code, `${line}: ${stderr}${stdout}`);
  return stdout + stderr;
}
let locals = 0;
const local = (entries: Record<string, string>): string => plant(`${dir}/local-${locals++}`, entries);
const served = (path: string): string => readFileSync(`${volume}/${path}`, "utf8");

test("no change of a link, and no write into a release, gets past a forbid below its path", async () => {
  assert.match(await ends(1, `deploy ${local({ index: "x" })} site/www`, "amy"), /write all of site\/www\./);
  assert(!existsSync(`${volume}/site/www.releases`));
  for (const index of ["1", "2"]) await ends(0, `deploy ${local({ index, "admin/key": index })} site/www`);
  await ends(1, "releases site/www --back", "amy");
  await amy.link("site/mine", "tree");
  const point = await now();
  const archive = Buffer.concat(await all(await ops.exportTree("site/www")));
  for (const validateOnly of [true, false])
    for (const attempt of [
      () => amy.link("site/www", "tree", { validateOnly }),
      () => amy.move("site/mine", "site/www", { validateOnly, overwrite: true }),
      () => amy.copy("site/mine", "site/www", { validateOnly, overwrite: true }),
      () => amy.move("site/www", "site/away", { validateOnly }),
      () => amy.rollback("site/www", 1, { validateOnly }),
      () => amy.remove("site/www", { validateOnly }),
      () => amy.changeTree([{ action: "remove", path: "site/www" }], { validateOnly }),
      () => amy.changeTree([{ action: "move", path: "site/www", target: "site/away" }], { validateOnly }),
    ])
      await assert.rejects(attempt(), denied, String(attempt));
  assert.deepEqual((await run(amy, { path: "site/mine", point, targetPath: "site/www" })).lines, ["FAILED site/www"]);
  await assert.rejects(amy.importTree("site", archive, { stripComponents: 1 }), denied);
  await assert.rejects(amy.write("site/www.releases/2/admin/key", data), denied);
  await assert.rejects(amy.read("site/www.releases/1/admin/key"), denied);
  await assert.rejects(amy.remove("site/www.releases/2", { recursive: true }), denied);
  await assert.rejects(amy.move("site/www.releases", "site/away"), denied);
  assert.doesNotMatch(await ends(0, "ls -r site/www", "amy"), /admin/);
  assert.equal(await ends(0, "--json cat site/www/index", "amy"), "2");
  assert.equal(served("site/www/admin/key"), "2");
});

test("the content rules of a deployed path hold for its releases, whatever the glob", async () => {
  const path = "apps/shop/www";
  assert.match(await ends(1, `deploy ${local({ "a/b.json": "{" })} ${path}`), /"apps" rejects/);
  await ends(1, `deploy ${local({ large: "1234" })} small`);
  await ends(0, `deploy ${local({ tiny: "123" })} small`);
  for (const text of ["1", "2"]) await ends(0, `deploy ${local({ "a/b.json": text, latest: "-> a" })} ${path}`);
  await assert.rejects(ops.write(`${path}.releases/2/c.json`, data), { reason: "CONTENT_REJECTED" });
  assert.match(await ends(1, `deploy ${local({ more: "-> ../../more", index: "" })} ${path}`), /symbolic link/);
  writeFileSync(`${volume}/${path}.releases/1/a/b.json`, "{");
  assert.match(await ends(1, `releases ${path} --back`), /content for apps\/shop\/www\/a\/b\.json/);
  // No rule stands in the way of recovery.
  await ends(0, `rollback ${path} 1`);
});

test("a plain link is checked by what it shows, and must not lead to where its rules do not hold", async () => {
  plant(`${volume}/kept`, { "good/a.json": "1", "bad/in/a.json": "{", "far/on": "-> ../bad", "loop/self": "-> ." });
  plant(`${volume}/kept`, { "settings/a.toml": "=", hop: "-> bad" });
  const rejected = (check: string) => (error: { metadata?: { check?: string } }) => error.metadata?.check === check;
  for (const target of ["../../kept/good", "../../missing", "/srv"])
    await assert.rejects(ops.link("apps/blog/www", target), rejected("linksAllowed"), target);
  await assert.rejects(ops.link("apps/blog", "../kept"), rejected("linksAllowed"));
  await ops.link("apps/blog/www", "beta");
  await ops.link("apps/blog/beta/readme", "../../../kept/good/a.json");
  await ops.link("apps/blog/other", "../../kept/bad");
  await ops.link("python", "/usr/bin/python3");
  await assert.rejects(ops.link("settings", "kept/settings"), rejected("format"));

  for (const target of ["good", "loop"]) await ops.link("open/a/www", `../../kept/${target}`);
  for (const target of ["bad", "far", "hop"])
    for (const validateOnly of [true, false])
      await assert.rejects(ops.link("open/a/www", `../../kept/${target}`, { validateOnly }), rejected("format"));
  await ops.link("spare/b/www", "../../kept/bad");
  await assert.rejects(ops.move("spare/b", "open/b"), rejected("format"));
  await assert.rejects(ops.changeTree([{ action: "copy", path: "spare/b", target: "open/b" }]), rejected("format"));
  const { lines } = await run(ops, { path: "spare/b/www", point: await now(), targetPath: "open/b/www" });
  assert.deepEqual(lines, ["FAILED open/b/www"]);
  const archive = Buffer.concat(await all(await ops.exportTree("spare/b")));
  const { restoreId } = await ops.importTree("open", archive, { stripComponents: 1 });
  assert((await watch(ops, restoreId)).lines.includes("FAILED open/b/www"));
});

test("a deploy keeps what --keep keeps, also after a maintenance page or a way back, and names who deployed", async () => {
  const deploy = (index: string, more = "") => ends(0, `deploy ${local({ index })} k --keep 4${more}`, "amy");
  const kept = () => readdirSync(`${volume}/k.releases`).filter((name) => !name.includes("."));
  for (const index of ["1", "2", "3"]) await deploy(index);
  await ends(0, "releases k --back");
  await ops.link("k", "maintenance");
  await deploy("4", " --label commit=abc");
  assert.deepEqual(kept(), ["1", "2", "3", "4"]);
  assert.match(await ends(0, "releases k"), /^4 .* k\.releases\/4 {2}current {2}by token:amy {2}commit=abc\n/);
  await ends(0, "releases k --back");
  assert.equal(served("k/index"), "2");
  await ops.link("k", "maintenance");
  await ends(0, "releases k --back");
  assert.equal(served("k/index"), "2");
  plant(`${volume}/k.releases/2`, { "uploads/picture": "" });
  const said = await deploy("5", " --exclude /uploads");
  assert.deepEqual(said.match(/\S+: is excluded/g), ["k/uploads: is excluded"]);
  assert.deepEqual(kept(), ["1", "2", "4", "5"]);
});

test("commands read the release of a deployed path, now and in the past, or say where its files are", async () => {
  const deploy = (text: string) => ends(0, `--json deploy ${local({ "in/index": text })} www --keep 2`);
  await deploy("one");
  assert.equal(await ends(0, "cat www/in/index"), "one");
  await ends(0, `get -r www ${dir}/got`);
  assert.equal(readFileSync(`${dir}/got/in/index`, "utf8"), "one");
  plant(`${volume}/www.releases/1`, { extra: "" });
  assert.match(await ends(8, "status www --check"), /www\.releases\/1\/extra/);
  await ends(0, "capture www");
  await ends(0, "status www --check");
  assert.match(await ends(0, "du www"), / 2 .* www\.releases\/1\/\n/);
  await ends(0, `export www -o ${dir}/www.tar`);
  assert.match(readFileSync(`${dir}/www.tar`, "latin1"), /in\/index/);
  assert.match(await ends(0, "cp -r www copy"), /lie in www\.releases/);
  assert.match(await ends(2, "rm www/in/index"), /name www\.releases\/1\/in\/index/);
  await ops.remove("www.releases/1/in/index");
  for (const more of ["", " --revision 1"]) await ends(0, `restore www/in/index${more}`);
  assert.equal(served("www/in/index"), "one");
  await ops.remove("www.releases/1/in/index");
  assert.equal((await ops.history.deletion("www/in/index")).file?.path, "www/in/index");
  await ops.undelete("www/in/index");
  await ops.rollback("www/in/index", 1);
  await ops.link("plain", "missing");
  assert.match(await ends(0, "du plain"), /only the link, and not missing/);

  await ends(0, "snapshot create www good");
  const { operationId } = await ops.write("mark", data);
  for (const text of ["two", "three"]) await deploy(text);
  assert(!existsSync(`${volume}/www.releases/1`));
  for (const point of ["--snapshot good", `--as-of-operation ${operationId}`])
    assert.match(await ends(0, `cat www/in/index ${point}`), /^one/);
  assert.match(await ends(0, `restore www --as-of-operation ${operationId} --dry-run`), /restore www.releases\/1\/in/);
  await ends(2, "restore www --tree --snapshot good --include in");
  await ends(0, "restore www --tree --snapshot good --dry-run");
  assert.equal(served("www/in/index"), "three");
  await ends(0, "restore www/in/index --snapshot good");
  assert.deepEqual([readlinkSync(`${volume}/www`), served("www/in/index")], ["www.releases/3", "one"]);
  await ends(0, "restore www --tree --snapshot good");
  assert.deepEqual([readlinkSync(`${volume}/www`), served("www/extra")], ["www.releases/1", ""]);
  assert.match(await ends(0, "releases www"), /^1 .* current/m);
});

test("a program reads by the deployed path, and needs rights for the release", async () => {
  await ends(0, `deploy ${local({ "in/a": "1", "in/b": "2" })} closed`);
  await ops.snapshots.create("closed", "closed");
  const asOf = { snapshot: "closed" };
  const options = { recursive: true, pageSize: 1 };
  for (const listing of [ops.list("closed", options), ops.history.list("closed", asOf, options)])
    assert.deepEqual(
      (await all(listing)).map(({ path }) => path),
      ["closed/in", "closed/in/a", "closed/in/b"],
    );
  assert.equal(Buffer.concat(await all(await ops.history.download("closed/in/a", asOf))).toString(), "1");
  assert.equal((await ops.read("closed/in/a")).file.revision, 0n, "no download resumes from the history of that name");
  assert.equal((await ops.snapshots.list("closed")).length, 1);
  for (const attempt of [
    () => amy.read("closed/in/a"),
    () => amy.rollback("closed/in/a", 1),
    () => amy.stat("closed/in/a"),
    () => all(amy.list("closed")),
    () => amy.exportTree("closed"),
    () => amy.snapshots.create("closed", "amy"),
    () => amy.startRestore("closed", { asOf: new Date() }),
  ])
    await assert.rejects(attempt(), denied, String(attempt));
  assert.match(await ends(0, "--json audit"), /"paths":\["closed","closed\.releases\/1"\]/);
  const purge = { path: "closed", recursive: true, keepLive: true, dryRun: true };
  assert.equal((await ops.call(RecoveryService.method.purgeRevisions, purge)).complete, false);
});

test("an export below a deployed path has the named paths", async () => {
  // Only the path in the release is too long for a plain header.
  const name = `in/${"n".repeat(88)}`;
  await deployTree(ops, local({ [name]: "1" }), "packed");
  const download = await ops.exportTree("packed/in");
  const input = Buffer.concat(await all(download));
  assert.equal(input.length, download.sizeBytes);
  assert.equal(execFileSync("tar", ["-tf", "-"], { input }).toString(), `packed/in/\npacked/${name}\n`);
});

test("a watch follows the served release, also when resumed, and is denied a forbidden one", async () => {
  const signal = AbortSignal.timeout(20_000);
  async function next(events: ReturnType<typeof ops.watch>): Promise<string | undefined> {
    const { event } = (await events.next()).value;
    if (event.case === "heartbeat") return await next(events);
    return event.case === "change" ? event.value.revision.path : event.case;
  }
  const below = ops.watch("seen/in", { followReleases: true, signal });
  const { resumeToken } = (await below.next()).value;
  for (const a of ["1", "2"]) {
    await deployTree(ops, local({ "in/a": a }), "seen");
    assert.equal(await next(below), "gap");
  }
  for (const path of ["1/in/old", "2/beside", "2/in/new"]) await ops.write(`seen.releases/${path}`, data);
  assert.equal(await next(below), "seen/in/new");
  await ops.remove("seen");
  assert.equal(await next(below), "gap");
  const resumed = ops.watch("seen", { followReleases: true, signal, resumeToken });
  for (const each of ["gap", "seen", "gap", "seen", "seen/beside", "gap"]) assert.equal(await next(resumed), each);
  const hidden = amy.watch("closed/in", { followReleases: true, signal });
  await assert.rejects(hidden.next(), { reason: "PERMISSION_DENIED" });
  for (const each of [below, resumed]) await each.return(undefined);
});

test("prunes reach the releases, and a purge names its paths in them", async () => {
  await ends(0, "retention aged --keep-last 2");
  for (const name of ["key", "a", "key"]) await deployTree(ops, local({ [name]: name }), "aged", { keep: 2 });
  assert.match(await ends(2, "purge aged/key --yes"), /purge aged\.releases\/1\/key, aged\.releases\/3\/key\./);
  for (const text of ["2", "3"]) await ops.write("aged.releases/3/key", text);
  assert.match(await ends(0, "prune aged/key"), /removed 0 of/);
  await ends(0, "retention aged.releases --keep-last 2");
  for (const line of ["prune aged --dry-run", "prune aged/key"])
    assert.match(await ends(0, line), /r1 of aged\.releases\/3\/key/);
  await ends(0, "retention aged.releases --keep-all");
  assert.match(await ends(0, "retention aged --keep-last 2"), /follow the policy of aged\.releases/);
});

test("the job switches only to a whole release, answers a repeat, and one undo takes all back", async () => {
  for (const path of ["held", "whole"]) {
    await ends(0, `deploy ${local({ a: "1", b: "1" })} ${path}`);
    await ops.snapshots.create(path, path);
    await ends(0, `deploy ${local({ a: "2" })} ${path} --keep 2`);
    await ends(0, `deploy ${local({ a: "3" })} ${path} --keep 2`);
  }
  const start = (path: string) => ops.startRestore(path, { asOf: { snapshot: path }, requestId: `restore-${path}` });
  plant(`${volume}/held.releases/1`, { "b/in-the-way": "" });
  assert((await watch(ops, (await start("held")).restoreId)).lines.includes("LEFT held"));
  assert.equal(served("held/a"), "3");
  const { restoreId } = await start("whole");
  assert.equal((await watch(ops, restoreId)).lines.includes("RESTORED whole"), true);
  assert.equal(served("whole/a"), "1");
  assert.equal((await start("whole")).restoreId, restoreId);
  await ends(0, `undo --restore ${restoreId}`);
  assert.deepEqual([served("whole/a"), existsSync(`${volume}/whole.releases/1`)], ["3", false]);
});

test("a program syncs, deploys and switches back through the library", async () => {
  await sync(ops, local({ old: "", "uploads/in/picture": "kept" }), "synced");
  const options = { delete: true, isExcluded: (path: string) => path === "uploads" };
  const { changes } = await sync(ops, local({ index: "1" }), "synced", options);
  assert.deepEqual(changes.map(({ action, path }) => `${action} ${path}`).sort(), [
    "add synced/index",
    "delete synced/old",
  ]);
  assert.equal(served("synced/uploads/in/picture"), "kept");
  await assert.rejects(sync(ops, local({ "uploads/a": "" }), "synced", options), { problem: "source-empty" });
  await assert.rejects(deployTree(ops, local({ index: "" }), "synced"), { problem: "target-is-directory" });
  await assert.rejects(deployTree(ops, local({ index: "" }), "lib", { keep: 1 }), RangeError);
  for (const index of ["1", "2"]) await deployTree(ops, local({ index }), "lib", { labels: { index } });
  assert.deepEqual(await switchRelease(ops, "lib"), { release: 1, previous: 2 });
  assert.deepEqual(
    (await releases(ops, "lib")).map(({ current, labels }) => `${labels.index} ${current}`),
    ["2 false", "1 true"],
  );
  assert.equal(served("lib/index"), "1");
});

test("the JSON of a captured change names the capture's caller, and no author", async () => {
  plant(`${volume}/found`, { a: "" });
  await ends(0, "capture found");
  for (const path of ["found", "found/a"]) {
    const { identity, capturedBy } = JSON.parse((await ends(0, `--json log ${path}`)).split("\n")[0]!);
    assert.deepEqual([identity, capturedBy], ["", "token:ops"]);
  }
});
