import assert from "node:assert/strict";
import { test } from "node:test";
import type { Content } from "../../../services/model/content.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { PathBase } from "../../../services/write/pipeline/base.js";
import { resolveSource } from "../../../services/write/pipeline/resolved-source.js";

test("a revision that is restored to another path stays known by its own path", async () => {
  const content = {} as Content;
  const origin = { path: "source" as FilePath, revision: 3 };
  const source = { from: "revision", ...origin, sizeBytes: 0, find: async () => content } as const;
  const base = { intent: { path: "target" } } as PathBase;
  const { known } = await resolveSource(source, base, [base], { async *read() {} });
  assert.deepEqual(known, { content, ...origin });
});
