import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { test } from "node:test";
import { ROOT } from "../../scripts/test/files.js";
import { endWithParent } from "../support/cleanup.js";
import { IS_ROOT } from "../support/ordinary-user.js";

const skip = IS_ROOT ? spawnSync("which", ["rpc.nfsd"]).status !== 0 && "not installed: rpc.nfsd" : "NFS needs root";

test("two hosts on the NFS client of the kernel, as `make test-nfs` runs them", {
  skip,
  timeout: 3_600_000,
}, async () => {
  const { NODE_TEST_CONTEXT: _own, ...env } = process.env;
  const script = spawn(path.join(ROOT, "scripts/test-nfs.sh"), { env, stdio: ["ignore", "pipe", "inherit"] });
  endWithParent(script);
  script.stdout.pipe(process.stderr);
  const [code] = await once(script, "close");
  assert.equal(code, 0);
});
