import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, safefile, tempDir } from "../support/cli.js";

test("mount starts safefile-mount with the options that were typed, or says how to get it", async (t) => {
  const programs = await tempDir(Cleanup.of(t));
  const options = { address: "127.0.0.1:1", env: { PATH: programs } };
  const missing = await exitsWith(1, ["mount", "past"], options);
  assert.match(missing.stderr, /safefile-mount, which is not on the PATH.*archive.*build\.sh/s);

  await writeFile(`${programs}/safefile-mount`, '#!/bin/sh\necho "$SAFEFILE_ADDRESS" "$@"; exit 5', { mode: 0o755 });
  const { code, stdout } = await safefile(["mount", "--profile", "p", "--timeout", "2m", "--", "-past"], options);
  assert.deepEqual([code, stdout], [5, "127.0.0.1:1 --profile p --timeout 120000ms -- -past\n"]);
});
