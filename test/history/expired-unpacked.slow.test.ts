import assert from "node:assert/strict";
import { test } from "node:test";
import { expiredUnpacked } from "../../services/history/retention/unpacked.js";
import type { FilePath } from "../../services/model/paths/path.js";
import type { OperationRecord } from "../../services/model/record.js";
import { World } from "../support/core.js";
import { policy, upTo } from "./kept.js";

const asFuzzy = (record: OperationRecord): OperationRecord => ({
  ...record,
  changes: record.changes.map((change) => ({ ...change, content: { ...change.content!, isUnsteady: true } })),
});

test("on a full volume, fuzzy reads do not push a consistent revision out before it is packed", async (t) => {
  const core = await (await World.start(t)).core();
  const path = "a" as FilePath;
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  const changes: { record: OperationRecord }[] = [];
  for (const revision of upTo(4)) {
    await core.write(path, String(revision));
    const { record } = await core.revisions.find(path, revision);
    changes.push({ record: revision > 1 ? asFuzzy(record) : record });
  }
  const { manifest } = await core.history.manifests.current();
  const expired = await expiredUnpacked(core.history.manifests, manifest, new Map([[path, changes]]), {
    tree: "",
    nowMs: Date.now() + 1_000,
  });
  assert.deepEqual(
    [...expired.values()].map(({ last }) => last),
    [2],
  );
});
