import assert from "node:assert/strict";
import { appendFile, chmod, readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { isReason, OverwritePolicy, RecoveryService, RestoreState } from "@safefile/client";
import { KEPT_MS } from "../../services/jobs/job-store.js";
import { SupersededError } from "../../services/jobs/recorder.js";
import { RestoreStore } from "../../services/restore/restore-store.js";
import { RestoreRecorder } from "../../services/restore/run/recorder.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, safefile } from "../support/cli.js";
import { startWorld } from "../support/world.js";
import { asOf, now, planOf, type Request, run, start, undoOf, watch } from "./jobs.js";

const cleanup = Cleanup.of({ after });
const world = await startWorld(cleanup);

const at = (name: string) => path.join(world.volume, name);
const text = (name: string) => readFile(at(name), "utf8");
const write = (name: string, content: string) => world.client.write(name, Buffer.from(content));
const command = (...args: string[]) => safefile(args, { address: world.replica.address });
const isMisfit = (error: unknown) => isReason(error, "RECOVERY_RESTORE") && error.status === "FAILED_PRECONDITION";

test("each policy replaces the files that it says", async () => {
  const { client } = world;
  for (const [policy, ...restored] of [
    ["ALWAYS", "missing", "mode", "newer", "older"],
    ["NEVER", "missing"],
    ["IF_CHANGED", "missing", "newer", "older"],
    ["IF_NEWER", "missing", "older"],
  ] as const) {
    for (const name of ["missing", "mode", "newer", "older", "same"]) await write(`${policy}/${name}`, "then");
    const point = await now();
    await client.remove(`${policy}/missing`);
    await chmod(at(`${policy}/mode`), 0o600);
    for (const name of ["newer", "older"]) await write(`${policy}/${name}`, "anew");
    await client.setAttributes(`${policy}/older`, { modifiedTime: new Date("2020-01-01") });
    const { lines } = await run(client, { path: policy, tree: true, point, overwritePolicy: OverwritePolicy[policy] });
    assert.deepEqual(
      lines.filter((line) => !/^(KEPT|UNCHANGED)/.test(line)),
      restored.map((name) => `RESTORED ${policy}/${name}`),
    );
  }
});

test("apply-plan reports and keeps what has changed since the dry run, and undo takes the rest back", async () => {
  for (const name of ["quiet", "written", "edited", "missing", "same"]) await write(`plan/${name}`, "then");
  const { operationId } = await write("point", "");
  await now();
  for (const name of ["quiet", "written", "edited", "extra"]) await write(`plan/${name}`, "now");
  await world.client.remove("plan/missing");
  const dry = await command(
    "restore",
    "plan",
    "--tree",
    "--as-of-operation",
    operationId,
    "--delete-extra",
    "--dry-run",
  );
  const between = ["edited", "extra", "missing", "same", "written"].map((name) => `plan/${name}`);
  await writeFile(at("plan/edited"), "between");
  for (const name of between.slice(1)) await write(name, "between");
  const hinted = ({ stderr }: typeof dry) => command(...(/`safefile (.*?)`/.exec(stderr)?.[1] ?? "").split(" "));
  const done = await hinted(dry);
  assert.equal(done.code, 7, done.stderr);
  // From the fourth path on, a reason is folded into one line with a count.
  assert.equal(done.stdout.match(/^left alone plan\//gm)?.length, 3);
  assert.match(done.stdout + done.stderr, /\b5 \w+ \(plan\/.*--json lists all\)/);
  assert.equal(await text("plan/quiet"), "then");
  assert.match((await hinted(done)).stdout, /^restored plan\/quiet to revision 2\n1 restored/);
  for (const name of between) assert.equal(await text(name), "between");
  const listed = jsonLines((await command("jobs", "--json")).stdout).slice(0, 3);
  assert.deepEqual(
    listed.map(({ kind }) => kind),
    ["undo", "apply-plan", "restore"],
  );
});

test("the undo of a transaction leaves a file that was changed afterwards", async () => {
  for (const name of ["a", "b"]) await write(`tx/${name}`, "before");
  const {
    result: { operationId },
  } = await world.client.transaction(
    ["a", "b", "c"].map((name) => ({ path: `tx/${name}`, action: "write" as const, data: Buffer.from("tx") })),
  );
  await write("tx/b", "later");
  const { code, stdout } = await command("undo", "--operation", operationId);
  assert.match(stdout, /^left tx\/b: another caller changed it afterwards, in revision 3$/m);
  assert.deepEqual(
    [code, await readdir(at("tx")), await text("tx/a"), await text("tx/b")],
    [7, ["a", "b"], "before", "later"],
  );
});

test("a job that waits for its tree is listed as active, and can be cancelled once", async () => {
  const { client } = world;
  const { lockId } = await client.locks.acquire("tx/a");
  const id = await start(client, { path: "tx", tree: true, point: await now() });
  const active = async () =>
    (await client.call(RecoveryService.method.listRestores, { activeOnly: true })).restores.map(
      ({ restoreId }) => restoreId,
    );
  assert.deepEqual(await active(), [id]);
  for (const request of [undoOf(id), planOf(id)]) await assert.rejects(start(client, request), isMisfit);
  assert.match((await command("jobs", "cancel", id)).stdout, /cancelled/);
  await assert.rejects(client.cancelRestore(id), isMisfit);
  assert.deepEqual(await active(), []);
  await client.locks.release(lockId);
});

test("calls with one request id at the same time start one job, and pages list each job once", async () => {
  const { client } = world;
  const request = { path: "tx/a", point: await now(), requestId: "at-once" };
  const [id = "", ...others] = new Set(await Promise.all([1, 2, 3].map(() => start(client, request))));
  assert.deepEqual([(await watch(client, id)).state, others], ["SUCCEEDED", []]);
  const listed: string[] = [];
  let pageToken = "";
  do {
    const page = await client.call(RecoveryService.method.listRestores, { pageSize: 3, pageToken });
    listed.push(...page.restores.map(({ restoreId }) => restoreId));
    pageToken = page.nextPageToken;
  } while (pageToken !== "");
  assert.deepEqual([listed[0], listed], [id, (await readdir(at(".safefile/restores/jobs"))).sort().reverse()]);
});

test("a request that contradicts itself is refused with the field at fault", async () => {
  const undo = (value: object): Request => ({ tree: true, point: { case: "undo", value } });
  const labels = { a: "b" };
  for (const [field, request] of [
    ["undo", undo({})],
    ["undo", undo({ labels, restoreId: "x" })],
    ["undo.operation_id", undo({ operationId: "yesterday" })],
    ["undo.last_only", undo({ operationId: "x", lastOnly: true })],
    ["undo.since_time", undo({ labels, sinceTime: asOf(Date.now() + 1e7).value })],
    ["undo", undo({ identity: "anonymous", operationId: "x" })],
    ["undo.identity", undo({ identity: "worker", sinceTime: asOf(0).value })],
    ["undo.since_time", undo({ identity: "token:worker" })],
    ["undo.until_time", undo({ labels, sinceTime: asOf(5).value, untilTime: asOf(5).value })],
    ["undo.until_time", undo({ operationId: "x", untilTime: asOf(5).value })],
    ["delete_extra", { ...undo({ labels }), deleteExtra: true }],
    ["dry_run", { ...planOf("x"), dryRun: true }],
    ["as_of_time", { tree: true, point: asOf(-1e15) }],
  ] as const)
    await assert.rejects(
      start(world.client, request),
      (error) => isReason(error, "ARGUMENT_INVALID") && error.metadata.field === field,
    );
  await assert.rejects(world.client.getRestore("../../format"), (error) => isReason(error, "RECOVERY_RESTORE"));
});

test("a damaged plan is not carried out", async () => {
  const { client } = world;
  const point = await now();
  await write("tx/a", "stays");
  const { id } = await run(client, { path: "tx/a", point, dryRun: true });
  const directory = at(`.safefile/restores/jobs/${id}`);
  for (const name of await readdir(directory))
    if (name.startsWith("plan")) await appendFile(path.join(directory, name), " ");
  const { progress, error } = await client.getRestore((await run(client, planOf(id))).id);
  assert.deepEqual([progress?.state, await text("tx/a")], [RestoreState.FAILED, "stays"]);
  assert.match(error?.message ?? "", /is damaged/);
});

test("only one runner writes an entry, and jobs are removed 30 days after their end", async (t) => {
  const volume = await PosixVolume.open(world.volume, "local", assert.ifError);
  t.after(() => volume.close());
  const jobs = new RestoreStore(volume);
  const ids = await jobs.ids("jobs");
  const job = await jobs.find(ids[0] as string);
  assert.ok(job);
  const status = await jobs.status(job);
  const one = new RestoreRecorder(jobs, job, status);
  const other = new RestoreRecorder(jobs, job, status);
  await one.flush({ takeovers: 1 });
  await assert.rejects(other.flush({ takeovers: 2 }), SupersededError);
  assert.equal((await jobs.status(job)).takeovers, 1);

  await jobs.expire(Date.now() + KEPT_MS - 3_600_000, t.signal);
  assert.deepEqual(await jobs.ids("jobs"), ids);
  await jobs.expire(Date.now() + KEPT_MS, t.signal);
  assert.deepEqual((await readdir(at(".safefile/restores"), { recursive: true })).sort(), [
    "active",
    "jobs",
    "requests",
  ]);
});
