import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { test } from "node:test";
import { brokenLinks } from "../../scripts/docs/links.js";

test("links and paths that lead nowhere are reported, and others are not", () => {
  const root = mkdtempSync(path.join(tmpdir(), "safefile-links-"));
  try {
    execFileSync("git", ["init", "--quiet", root]);
    for (const folder of ["docs", "services"]) mkdirSync(path.join(root, folder));
    writeFileSync(path.join(root, "docs/other.md"), "# One thing\n\n## One thing\n");
    writeFileSync(
      path.join(root, "docs/page.md"),
      [
        "# A page, with `code`",
        "[here](#a-page-with-code) [there](other.md#one-thing-1) [away](https://example.org/none) `[not](a-link)`",
        "[gone](missing.md) [no heading](other.md#two-things)",
        "```",
        "[sample](none.md)",
        "```",
      ].join("\n"),
    );
    writeFileSync(path.join(root, "services/main.ts"), "// As services/gone.ts does; services/main.ts does not.\n");
    assert.deepEqual(brokenLinks(root).sort(), [
      "docs/page.md: docs/other.md has no heading #two-things",
      "docs/page.md: missing.md does not exist",
      "services/main.ts: services/gone.ts does not exist",
    ]);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
});
