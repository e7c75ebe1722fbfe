import assert from "node:assert/strict";
import { test } from "node:test";
import { Verification } from "../../../services/integrity/verify/verification.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { World } from "../../support/core.js";

test("the verification of a tree follows its revisions when their pack is replaced meanwhile", async (t) => {
  const core = await (await World.start(t)).core();
  for (const path of ["tree/a", "tree/b"]) {
    await core.write(path, path);
    await core.history.compact();
  }
  // The verification lists the paths of the tree between reading the manifest and the first pack.
  const { packed } = core.journals;
  const headsIn = packed.headsIn.bind(packed);
  t.mock.method(packed, "headsIn").mock.mockImplementationOnce(async function* (...values) {
    await core.history.compact({ mergeAll: true });
    yield* headsIn(...values);
  });
  const wanted = { tree: "tree" as FilePath, dryRun: true, signal: t.signal, recordBytesMax: 1 << 20 };
  const run = new Verification(core, { ...wanted, bytesPerSecond: 0 });
  for await (const finding of run.findings()) assert.fail(finding.message);
  assert.equal(run.counts.revisions, 2);
});
