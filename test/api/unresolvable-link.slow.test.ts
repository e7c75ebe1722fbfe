import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { DiffTreeRequestSchema } from "#gen/history_service_pb.js";
import { comparedTrees } from "../../services/api/deployed/diff.js";
import { resolve } from "../../services/api/deployed/resolution.js";
import { UnknownThenError } from "../../services/past/errors.js";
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
