/** Tools without stubs get all they need from server reflection. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";

const BUF = fileURLToPath(new URL("../../../node_modules/.bin/buf", import.meta.url));

const cleanup = Cleanup.of({ after });
const world = await startWorld(cleanup);

async function curl(path: string, ...args: string[]): Promise<string> {
  const url = `http://${world.replica.address}${path}`;
  const { stdout } = await promisify(execFile)(BUF, [
    "curl",
    "--protocol",
    "grpc",
    "--http2-prior-knowledge",
    ...args,
    url,
  ]);
  return stdout;
}

test("buf curl finds services and methods by reflection", async () => {
  const services = (await curl("", "--list-services")).trim().split("\n");
  for (const name of ["AdminService", "FileOpsService", "LockService", "RecoveryService"])
    assert.ok(services.includes(`safefile.v1.${name}`), services.join());
  assert.match(await curl("", "--list-methods"), /safefile\.v1\.FileOpsService\/WriteFile/);
});

test("buf curl calls without any stub", async () => {
  const request = JSON.stringify({ path: "a", data: Buffer.from("hello\n").toString("base64") });
  const written = JSON.parse(await curl("/safefile.v1.FileOpsService/WriteFile", "--data", request));
  assert.equal(written.result.revision.revision, "1");
  const listed = JSON.parse(await curl("/safefile.v1.RecoveryService/ListRevisions", "--data", '{"path":"a"}'));
  assert.equal(listed.revisions[0].kind, "REVISION_KIND_WRITE");
});

test("buf curl checks the health", async () => {
  assert.match(await curl("", "--list-services"), /^grpc\.health\.v1\.Health$/m);
  assert.equal(JSON.parse(await curl("/grpc.health.v1.Health/Check")).status, "SERVING");
});

test("buf curl shows an error with its reason", async () => {
  const refused = curl("/safefile.v1.FileOpsService/StatFile", "--data", '{"path":"missing"}');
  await assert.rejects(refused, (error: Error & { stderr: string }) => {
    const { code, message, details } = JSON.parse(error.stderr);
    assert.equal(code, "not_found");
    assert.match(message, /missing/);
    const info = details.find(({ type }: { type: string }) => type === "google.rpc.ErrorInfo");
    assert.match(Buffer.from(info.value, "base64").toString(), /PATH_NOT_FOUND/);
    return true;
  });
});

test("buf curl prints the details of a job's error", async () => {
  const { operationId } = await world.client.write("notes/a", "x");
  const options = { tree: true, include: ["*.misspelled"], asOf: { operation: operationId } };
  await assert.rejects(world.client.runRestore("notes", options), { reason: "JOB_INCOMPLETE" });
  assert.match(await curl("/safefile.v1.RecoveryService/ListRestores", "--data", "{}"), /"reason": "JOB_INCOMPLETE"/);
});
