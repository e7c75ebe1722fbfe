/** A job reveals nothing of paths that its caller may not read, and has only the rights that its caller still has. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { AdminService, ErrorReason, OverwritePolicy, SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { safefile, tempDir } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { Guarded } from "../system/guarded.js";
import { now, type Request, run, start, watch } from "./jobs.js";

const RULES = `
  permit (principal == Safefile::Identity::"token:admin", action, resource);
  permit (principal in Safefile::Group::"team", action, resource in Safefile::Path::"team");
  permit (principal in Safefile::Group::"team", action == Safefile::Action::"write", resource in Safefile::Path::"drop");
  forbid (principal in Safefile::Group::"team", action, resource in Safefile::Path::"team/was-file/secret");
  permit (principal == Safefile::Identity::"token:operator", action, resource);
  forbid (principal == Safefile::Identity::"token:operator", action == Safefile::Action::"read", resource in Safefile::Path::"dated/hidden");
  forbid (principal, action == Safefile::Action::"delete", resource in Safefile::Path::"kept/records");`;

const cleanup = Cleanup.of({ after });
const directory = await tempDir(cleanup);
const identityFile = path.join(directory, "identities.yaml");
const writeTokens = (callers: Record<string, string[]>) => {
  const sha256Of = (name: string) => createHash("sha256").update(name).digest("hex");
  const tokens = Object.entries(callers).map(([name, groups]) => ({ name, groups, sha256: sha256Of(name) }));
  return writeFile(identityFile, JSON.stringify({ tokens }));
};
await writeTokens({ admin: [], operator: [], amy: ["team"], revoked: ["team"], demoted: ["team"] });
const site = await Guarded.prepare(cleanup, RULES, {});
const replica = await site.start({ identityFile, drainMs: 100 });
function as(token: string, { address } = replica): SafefileClient {
  return cleanup.closing(new SafefileClient({ address, token }));
}
const admin = as("admin");
const amy = as("amy");
const write = (name: string, text = "") => admin.write(name, Buffer.from(text));
const undoOperation = (operationId: string): Request => ({
  tree: true,
  point: { case: "undo", value: { operationId } },
});

/** All counts of a job, as its caller sees them. */
async function countsOf(request: Request) {
  const id = await start(amy, request);
  await until(async () => (await amy.getRestore(id)).endTime !== undefined);
  const { filesPerSecond: _, bytesPerSecond: __, ...counts } = (await amy.getRestore(id)).progress ?? assert.fail();
  // The details have the id of the job.
  return { ...counts, room: counts.room?.keptBytes, incompleteError: counts.incompleteError?.message };
}

const untilRefused = (name: string) =>
  until(async () => {
    const { events } = await admin.call(AdminService.method.listAuditEvents, { identity: "token:amy" });
    return events.some(({ paths, reason }) => reason === ErrorReason.PERMISSION_DENIED && paths.includes(name));
  });

test("a copy onto a file that its caller may not read compares neither bytes nor times", async () => {
  await write("team/guess", "4700");
  const point = await now();
  await write("drop/right", "4700");
  await write("drop/wrong", "4600");
  await admin.setAttributes("drop/wrong", { modifiedTime: new Date(0) });
  for (const overwritePolicy of [OverwritePolicy.ALWAYS, OverwritePolicy.IF_CHANGED, OverwritePolicy.IF_NEWER]) {
    const request = { path: "team/guess", point, overwritePolicy, dryRun: true };
    const right = await countsOf({ ...request, targetPath: "drop/right" });
    assert.deepEqual(await countsOf({ ...request, targetPath: "drop/wrong" }), right);
  }
});

test("an undo tells neither the names nor the number of hidden paths, and does not pass for complete", async () => {
  const changing = async (...names: string[]) => {
    const writes = names.map((name) => ({ path: name, action: "write" as const, data: Buffer.from("") }));
    return (await admin.transaction(writes)).result.operationId;
  };
  const one = await changing("team/1", "b/acme");
  const three = await changing("team/3", "b/x", "b/y", "b/z");
  for (const narrowed of [{}, { path: "b/acme" }, { path: "b/acme", tree: false }, { exclude: ["b/a*"] }]) {
    const of = (id: string) => countsOf({ ...undoOperation(id), ...narrowed, dryRun: true } as Request);
    assert.deepEqual(await of(one), await of(three));
  }
  await writeFile(path.join(directory, "token"), "amy");
  const env = { SAFEFILE_TOKEN_FILE: path.join(directory, "token") };
  const { code, stdout, stderr } = await safefile(["undo", "--operation", three], { address: replica.address, env });
  assert.deepEqual([code, /b\/[xyz]/.test(stdout + stderr)], [1, false], stdout + stderr);
  await untilRefused("b/y");
});

test("only a path that the caller may read makes an include ambiguous", async () => {
  for (const name of ["hidden/acme.d/a", "hidden/acme.txt", "open/plain.txt"]) await write(`dated/${name}`, "old");
  const tree = { path: "dated", tree: true };
  await admin.snapshots.create("dated", "dated");
  await admin.remove("dated", { recursive: true });
  const { id } = await run(admin, { ...tree, point: { case: "asOfSnapshot", value: "dated" }, keepTimes: true });
  const operator = as("operator");
  const refusalOf = async (glob: string) => {
    const point = { case: "undo", value: { restoreId: id } } as const;
    const undo = await start(operator, { ...tree, point, include: [glob], dryRun: true });
    await until(async () => (await operator.getRestore(undo)).endTime !== undefined);
    await assert.rejects(operator.exportTree("dated", { include: [glob] }), { reason: "PERMISSION_DENIED" });
    return (await operator.getRestore(undo)).error?.message ?? "";
  };
  assert.match(await refusalOf("plain*"), /deeper paths/);
  assert.deepEqual([await refusalOf("acme*"), await refusalOf("other*")], ["", ""]);
});

test("the error of a file names no hidden path, and the audit trail has the refusal, even of a dry run", async () => {
  await write("team/was-file");
  const { operationId } = await admin.remove("team/was-file");
  await mkdir(path.join(site.volume, "team/was-file/secret"), { recursive: true });
  const { id, items } = await run(amy, { ...undoOperation(operationId), dryRun: true });
  const messages = [...items, ...(await amy.getRestore(id)).failures].map(({ error }) => error?.message ?? "");
  assert.deepEqual(
    messages.map((each) => /you may not read/.test(each) && !/secret/.test(each)),
    [true, true],
  );
  await untilRefused("team/was-file/secret");
});

test("a forbid on deleting stops only the deletions that it covers", async () => {
  await write("kept/records/a", "good");
  const point = await now();
  for (const name of ["kept/records/a", "kept/records/extra", "kept/extra"]) await write(name, "bad");
  const { lines } = await run(admin, { path: "kept", tree: true, point, deleteExtra: true });
  assert.deepEqual(lines, ["DELETED kept/extra", "FAILED kept/records/extra", "RESTORED kept/records/a"]);
  await admin.stat("kept/records/extra");
});

test("a job changes nothing more once its caller's token is revoked, or has lost its group", async () => {
  const names = ["revoked", "demoted"];
  for (const name of names) await write(`team/${name}/a`, "old");
  const point = await now();
  for (const name of names) await write(`team/${name}/a`, "new");
  const { lockId } = await admin.locks.acquire(
    names.map((name) => ({ path: `team/${name}/a` })),
    { ttlMs: 60_000 },
  );
  const ids = await Promise.all(names.map((name) => start(as(name), { path: `team/${name}`, tree: true, point })));
  await writeTokens({ admin: [], amy: ["team"], demoted: [] });
  // A replica reads the file again only every ten seconds; the next one has it at once.
  await replica.stop();
  const next = as("admin", await site.start({ identityFile }));
  await next.locks.release(lockId);
  for (const id of ids) assert.equal((await watch(next, id)).state, "FAILED");
  for (const name of names) assert.equal(readFileSync(path.join(site.volume, `team/${name}/a`), "utf8"), "new");
});
