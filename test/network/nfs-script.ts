import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { ROOT } from "../../scripts/test/files.js";
import { endWithParent } from "../support/cleanup.js";
import { IS_ROOT } from "../support/ordinary-user.js";

/** The options of a test that runs the script. */
export const ON_NFS = {
  skip: IS_ROOT ? spawnSync("which", ["rpc.nfsd"]).status !== 0 && "not installed: rpc.nfsd" : "NFS needs root",
  timeout: 3_600_000,
};

/** Runs what `make test-nfs` runs, with these variables. */
export async function runOnNfs(variables: Readonly<Record<string, string>> = {}): Promise<void> {
  const { NODE_TEST_CONTEXT: _own, ...env } = { ...process.env, ...variables };
  const script = spawn(path.join(ROOT, "scripts/test-nfs.sh"), { env, stdio: ["ignore", "pipe", "inherit"] });
  endWithParent(script);
  script.stdout.pipe(process.stderr);
  const [code] = await once(script, "close");
  assert.equal(code, 0);
}
