import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import test from "node:test";

/** Starts a command, and is killed before `spawn` returns. */
const KILLED_AT_THE_START = `
import children from "node:child_process";
import { syncBuiltinESMExports } from "node:module";
import { ProcessGroup } from ${JSON.stringify(new URL("./process-group.js", import.meta.url))};
const { spawn } = children;
children.spawn = (program, args, options) => {
  const child = spawn(program, args, options);
  if (args.join().includes("survived")) process.kill(process.pid, "SIGKILL");
  return child;
};
syncBuiltinESMExports();
new ProcessGroup({ shell: ["/bin/sh"], script: "echo survived" }, process.env, "MARK=1");`;

test("a command does not run when its parent is killed before the watchdog knows it", () => {
  // This returns once the shell, too, has closed its output.
  const { signal, stdout, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", KILLED_AT_THE_START]);
  assert.equal(signal, "SIGKILL", String(stderr));
  assert.equal(String(stdout), "");
});
