import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, safefile } from "../support/cli.js";

const SAMPLE = fileURLToPath(new URL("../../../docs/policies.cedar", import.meta.url));
// The command asks no server.
const address = "127.0.0.1:9";
const check = (...args: string[]) => safefile(["policy", "check", ...args], { address });
const squeezed = (text: string): string[] =>
  text
    .trimEnd()
    .split("\n")
    .map((line) => line.replace(/ {2,}/g, " | "));

test("policy check shows who may do what in the sample file, and by which rule", async () => {
  const { code, stdout, stderr } = await check(SAMPLE);
  assert.deepEqual([code, stderr], [0, ""]);
  const lines = squeezed(stdout);
  assert(lines.includes("anybody in corp/web | team | read by see-team"), stdout);
  assert(lines.includes("anybody in corp/web | team/conf and below | read by read-conf"), stdout);
  assert(
    lines.includes("anybody | team/conf/secrets and below | not read, write, delete, restore, lock by secrets"),
    stdout,
  );
  assert(
    lines.includes(
      "anybody in ops | records and below | read, write, restore, lock by ops; not delete by keep-records",
    ),
    stdout,
  );
  assert(lines.includes("anybody in ops | / | read, write, delete, restore, lock, administer by ops"), stdout);
  assert(
    lines.includes("spiffe://acme.example/ns/ci/sa/build | builds and below | read, write, lock by build"),
    stdout,
  );
});

test("policy check answers for one caller and path", async () => {
  const one = await check(SAMPLE, "--group", "corp/web", "--path", "team/conf/app.yaml");
  assert.deepEqual(squeezed(one.stdout), ["anybody in corp/web | team/conf/app.yaml | read by read-conf"]);
  const none = await check(SAMPLE, "--identity", "cn:alice", "--path", "builds/1");
  assert.deepEqual(squeezed(none.stdout), ["cn:alice | builds/1 | nothing: no rule permits it"]);
  const json = await safefile(["--json", "policy", "check", SAMPLE, "--group", "ops", "--path", "records/1"], {
    address,
  });
  const found = jsonLines(json.stdout).find(({ action }) => action === "delete");
  const asked = { caller: "anybody in ops", path: "records/1", below: false, action: "delete" };
  assert.deepEqual(found, { ...asked, allowed: false, rules: ["keep-records"] });
});

test("policy check refuses callers that nobody can be", async () => {
  for (const [option, name, problem] of [
    ["--identity", "alice", /is no identity: one is written as cn:alice/],
    ["--group", "corp/", /is no group/],
  ] as const) {
    const { code, stderr } = await check(SAMPLE, option, name);
    assert.equal(code, 2);
    assert.match(stderr, problem);
  }
});

test("policy check names what a replica would refuse", async (t) => {
  const cleanup = Cleanup.of(t);
  const directory = await mkdtemp(path.join(tmpdir(), "safefile-policy-"));
  cleanup.defer(() => rm(directory, { recursive: true }));
  const file = path.join(directory, "wrong.cedar");
  await writeFile(file, `permit (principal, action, resource in Safefile::Path::"team/") when { resource.size == 1 };`);
  const { code, stdout, stderr } = await check(file);
  assert.deepEqual([code, stdout], [1, ""]);
  assert.match(stderr, /A replica would refuse .*wrong\.cedar:/);
  assert.match(stderr, /line 1: attribute `size`/);
  assert.match(stderr, /line 1: Safefile::Path::"team\/" can never match: the path has an empty component/);
  assert.equal((await check(path.join(directory, "missing.cedar"))).code, 3);
});
