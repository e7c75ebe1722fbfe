/** The copy of a large patched file, whose source is still in a journal. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { CopyFileRequestSchema } from "#gen/file_ops_service_pb.js";
import type { ApiDependencies } from "../../../services/api/dependencies.js";
import { CopySources } from "../../../services/api/file-ops/copies.js";
import { copyFile } from "../../../services/api/file-ops/copy-file.js";
import type { RequestedChange } from "../../../services/api/mutations.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { toPatch } from "../../outside/programs.js";
import { type Core, USUAL, World } from "../../support/core.js";
import { noise } from "../packs/fixture.js";

/** Calls the handler, and returns whether it has made a large transaction. */
async function copy(core: Core, targetPath: string): Promise<boolean> {
  let isLarge = false;
  const finish = (change: RequestedChange) => {
    isLarge = change.large !== undefined;
    return core.submit({ ...USUAL, ...change });
  };
  const limits = { lockWaitMs: 0 };
  const mutations = { volumeName: "", limits, files: core.files, finish, resultOf: async () => ({}) };
  const dependencies = { ...core, mutations, copies: new CopySources(core.files, core.revisions) };
  const request = create(CopyFileRequestSchema, { path: "source", targetPath });
  await copyFile(dependencies as unknown as ApiDependencies)(request, { signal: USUAL.signal } as never);
  return isLarge;
}

test("a copy does not wait behind a prune, and refers to its source if the compaction is in time", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  const bytes = noise(1, 32 * 2 ** 20);
  await core.write("source", bytes);
  await core.changeAll([toPatch("source", "new")]);

  const [began, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const prune = core.history.maintain("prune", undefined, () => {
    began.resolve();
    return ended.promise;
  });
  await began.promise;
  assert.equal(await copy(core, "plain").finally(ended.resolve), false);
  await prune;
  assert(fs.readFileSync(`${world.root}/plain`).equals(Buffer.concat([Buffer.from("new"), bytes])));

  await core.large.compactFor(["source" as FilePath], USUAL.signal);
  await core.changeAll([toPatch("source", "newer")]);
  // Without the limit, the result does not depend on the speed of the machine.
  const compactFor = core.large.compactFor.bind(core.large);
  t.mock.method(core.large, "compactFor", (bases: Iterable<FilePath>) => compactFor(bases, USUAL.signal));
  assert.equal(await copy(core, "referring"), true);
  const head = await core.revisions.head("source" as FilePath);
  assert(head && core.archive.mayHave(head.record.operation), "the source was not packed first");
  assert(fs.readFileSync(`${world.root}/referring`).equals(fs.readFileSync(`${world.root}/source`)));
});
