/** Rules and retention policies with `*`, through a replica. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { readState } from "../read/states.js";
import { Cleanup } from "../support/cleanup.js";
import { Guarded } from "./guarded.js";

const rule = (effect: string, name: string, resource: string) =>
  `${effect} (principal == Safefile::Identity::"token:${name}", action, resource ${resource.replace(" ", ' Safefile::Path::"')}");`;
const RULES = [
  'permit (principal == Safefile::Identity::"token:ops", action, resource);',
  ...[rule("permit", "worker", "== c"), rule("permit", "worker", "in c/*/derived")],
  ...[rule("permit", "staff", "in c"), rule("permit", "staff", "in out"), rule("forbid", "staff", "in c/*/secret")],
  ...[
    rule("permit", "worker", "in www"),
    rule("permit", "staff", "in www"),
    rule("permit", "staff", "in www.releases/1"),
  ],
].join("\n");

const cleanup = Cleanup.of({ after });
const guarded = await Guarded.prepare(cleanup, RULES, { ops: [], worker: [], staff: [] });
const replica = await guarded.start();
function clientOf(token: string): SafefileClient {
  return cleanup.closing(new SafefileClient({ address: replica.address, token }));
}
const [ops, worker, staff] = [clientOf("ops"), clientOf("worker"), clientOf("staff")];
const DENIED = { reason: "PERMISSION_DENIED" };
const addCustomer = (name: string) =>
  ops.transaction((tx) =>
    tx.write(`c/${name}/derived/d`, "d").write(`c/${name}/original`, "o").write(`c/${name}/secret/s`, "s"),
  );
await addCustomer("1");

test("a listing, a watch and a follower show what the rules allow, also of a new customer", async () => {
  const states = worker.follow("c");
  await states.next();
  const events = worker.watch("c", { recursive: true });
  await events.next();
  await addCustomer("2");
  await ops.write("c/2/derived/last", "");
  const watched: string[] = [];
  for await (const { event } of events) {
    if (event.case === "change") watched.push(event.value.revision?.path ?? "");
    if (watched.includes("c/2/derived/last")) break;
  }
  assert.deepEqual(watched, ["c/2/derived/d", "c/2/derived/last"]);
  let followed: string[] = [];
  for await (const { files } of states) {
    followed = [...files.keys()].filter((path) => !path.endsWith("/derived")).sort();
    if (files.has("c/2/derived/last")) break;
  }
  assert.deepEqual(followed, ["c/1/derived/d", ...watched]);
  const { files } = await guarded
    .as(replica, "worker")
    .call(FileOpsService.method.listFiles, { path: "c", recursive: true });
  assert.deepEqual(
    files.map(({ path }) => path),
    ["c/1/derived", "c/1/derived/d", "c/2/derived", ...watched],
  );
});

test("a forbid holds against moves and copies of what lies above, as source and as target", async () => {
  await staff.write("out/tree/secret/s", "planted");
  const caller = guarded.as(replica, "staff");
  const { moveFile, copyFile } = FileOpsService.method;
  for (const [path, targetPath] of [
    ["c/1", "out/1"],
    ["c", "out/c"],
    ["out/tree", "c/3"],
  ] as const) {
    assert.equal(await caller.refusal(moveFile, { path, targetPath }), DENIED.reason, path);
    await assert.rejects(staff.changeTree([{ action: "move", path, target: targetPath }]), DENIED);
    await assert.rejects(staff.changeTree([{ action: "copy", path, target: targetPath }]), DENIED);
  }
  assert.equal(await caller.refusal(copyFile, { path: "c/1/secret/s", targetPath: "out/s" }), DENIED.reason);
  await caller.call(moveFile, { path: "out/tree", targetPath: "c/1/tree" });
});

test("a delta does not show where a hidden change was, and has the directory that one has made", async () => {
  const read = (changedSince = "") => readState(guarded.as(replica, "staff").raw, { tree: "c", changedSince });
  const deltaAfter = async (path: string) => {
    const { resumeToken } = await read();
    await ops.write(path, "hidden");
    const { delta, texts } = await read(resumeToken);
    return [delta, ...Object.keys(texts)];
  };
  assert.deepEqual(await deltaAfter("c/1/secret/s"), [true, "c/1", "c/2"]);
  assert.deepEqual(await deltaAfter("c/new/secret/s"), [true, "c/1", "c/2", "c/new"]);
});

test("a watch that follows releases is denied without the right to the served one, also after a switch", async () => {
  const deploy = (release: number) =>
    ops.changeTree([
      { action: "write", path: `www.releases/${release}/page`, data: "page" },
      { action: "link", path: "www", target: `www.releases/${release}` },
    ]);
  await deploy(1);
  const watch = (client: SafefileClient) => client.watch("www", { recursive: true, followReleases: true });
  await assert.rejects(watch(worker).next(), DENIED);
  const events = watch(staff);
  await events.next();
  await deploy(2);
  await assert.rejects(async () => {
    for await (const { event } of events) assert.notEqual(event.case, "gap");
  }, DENIED);
});

test("retention follows a policy with *, and a literal one stays literal when it is set again", async () => {
  const paths = ["r/1/derived/f", "r/1/original", "r/2/derived/f", "old/*/f", "old/1/f"];
  for (const text of "1234") await ops.transaction((tx) => paths.reduce((each, path) => each.write(path, text), tx));
  await ops.setRetention([
    { path: "r/*/derived", keepLast: 2 },
    { path: "r/2/derived", keepAll: true },
    { path: "old/*", keepLast: 3, literal: true },
  ]);
  const policies = await ops.setRetention([{ path: "old/*", keepLast: 2 }]);
  assert.deepEqual(
    policies.flatMap(({ path, literal, warning }) => (literal && warning ? path : [])),
    ["old/*"],
  );
  const { removed } = await ops.applyRetention({});
  assert.deepEqual([...new Set(removed.map(({ path }) => path))].sort(), ["old/*/f", "r/1/derived/f"]);
  await assert.rejects(ops.setRetention([{ path: "r/*/*.log", keepLast: 2 }]), /looks like a glob/);
});

test("removing a pattern leaves the policy that has moved to an entry of the same spelling", async () => {
  await ops.write("z/held/f", Buffer.from("f"));
  await ops.setRetention([{ path: "z/held", keepAll: true }]);
  await ops.move("z/held", "z/*");
  await ops.setRetention([{ path: "z/*", keepLast: 2 }]);
  const left = async () =>
    (await ops.setRetention([], { removePaths: ["z/*"] })).flatMap(({ path, keepAll }) =>
      path === "z/*" ? keepAll : [],
    );
  assert.deepEqual([await left(), await left()], [[true], []]);
});
