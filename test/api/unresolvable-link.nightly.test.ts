import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { DiffTreeRequestSchema } from "#gen/history_service_pb.js";
import { comparedTrees } from "../../services/api/deployed/diff.js";
import { inReleaseUnlessKnown, resolve } from "../../services/api/deployed/resolution.js";
import { asDeployed } from "../../services/api/deployed/watch.js";
import { UnknownThenError } from "../../services/past/errors.js";
import { deploymentOf } from "../../services/read/query/link-above.js";
import { ioError, toLink, World } from "../support/core.js";

test("only missing history makes a call take a deployed path for a plain link", async (t) => {
  const core = await (await World.start(t)).core();
  await core.write("www.releases/1/page", "one");
  await core.changeAll([toLink("www", "www.releases/1")], "");
  const failingWith = (error: Error) =>
    ({ mutations: core, revisions: core.revisions, history: { snapshots: () => Promise.reject(error) } }) as never;
  const [broken, pruned] = [failingWith(ioError("EIO")), failingWith(new UnknownThenError("www", "is pruned"))];
  const context = { rights: { mayRead: () => true } } as never;
  const sent = create(DiffTreeRequestSchema, { path: "www", base: { kind: { case: "snapshot", value: "good" } } });

  await assert.rejects(comparedTrees(broken, sent, context), /EIO/);
  assert.equal((await comparedTrees(pruned, sent, context)).base, "www");

  await core.remove("www");
  await assert.rejects(resolve(broken, "www/page", sent.base, context), /EIO/);
  assert.equal(await resolve(pruned, "www/page", sent.base, context), undefined);
});

test("an error of the volume does not make a watch, a schedule or a restore take a path for undeployed", async () => {
  const failingWith = (code: string) => ({ peekAnyway: () => Promise.reject(ioError(code)) }) as never;
  await assert.rejects(deploymentOf(failingWith("EIO"), "www/page"), /EIO/);
  assert.equal(await deploymentOf(failingWith("EACCES"), "www/page"), undefined);
  const on = { mutations: { files: failingWith("EIO") } } as never;
  await assert.rejects(inReleaseUnlessKnown(on, { path: "www/page" }, {} as never), /EIO/);
});

test("a watch reports a gap or fails when it cannot tell whether a removed parent was deployed", async (t) => {
  const core = await (await World.start(t)).core();
  await core.write("www.releases/1/page", "one");
  async function afterRemovalOf(path: string, files: unknown = core.files): Promise<string[]> {
    const events = [{ kind: "change", position: { sequence: 1 }, revision: { path } }] as never;
    const scope = { path: `${path}/page`, recursive: true } as never;
    const kinds: string[] = [];
    for await (const { kind } of asDeployed({ mutations: { files } } as never, scope, events, () => undefined))
      kinds.push(kind);
    return kinds.filter((kind) => kind !== "heartbeat");
  }
  assert.deepEqual(await afterRemovalOf("www"), ["gap"]);
  assert.deepEqual(await afterRemovalOf("other"), []);
  // With its suffix, this name is too long for the file system.
  assert.deepEqual(await afterRemovalOf("n".repeat(250)), []);
  const peekAnyway = async (path: string) => (path === "www.releases" ? Promise.reject(ioError("EIO")) : undefined);
  await assert.rejects(afterRemovalOf("www", { peekAnyway }), /EIO/);
});
