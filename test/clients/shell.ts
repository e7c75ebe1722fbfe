import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { text } from "node:stream/consumers";
import { type Cleanup, endWithParent } from "../support/cleanup.js";
import { MAIN, NODE, tempDir } from "../support/cli.js";

/** Waits until a condition holds, for at most 20 s. */
const AWAIT = `await() { for _ in $(seq 1000); do eval "$1" && return; sleep 0.02; done; echo "never: $1"; exit 99; }`;

/** Runs bash scripts that call `safefile`, without a terminal, each in a new directory. `$VOLUME` is the volume. */
export async function shellFor(cleanup: Cleanup, address: string, volume: string) {
  const bin = await tempDir(cleanup);
  await writeFile(`${bin}/safefile`, `#!/bin/sh\nexec "${NODE}" "${MAIN}" "$@"\n`, { mode: 0o755 });
  const env = { ...process.env, PATH: `${bin}:${process.env.PATH}`, SAFEFILE_ADDRESS: address, VOLUME: volume };
  return async (script: string) => {
    const cwd = await tempDir(cleanup);
    const child = spawn("bash", ["--norc", "-c", `${AWAIT}\n${script}`], { cwd, env, stdio: "pipe", detached: true });
    endWithParent(child);
    child.stdin.end();
    const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
    return { stdout, stderr };
  };
}
