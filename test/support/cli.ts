import { spawn } from "node:child_process";
import { chmod, mkdtemp, realpath } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { type Cleanup, endWithParent } from "./cleanup.js";
import { IS_ROOT } from "./ordinary-user.js";
import { removeTree } from "./volume.js";

/** The Node that runs the command. scripts/lowest-node.sh sets an older one than runs the tests. */
export const NODE = process.env.SAFEFILE_TEST_COMMAND_NODE ?? process.execPath;
export const MAIN = fileURLToPath(new URL("./bundle/safefile.cjs", import.meta.resolve("@safefile/cli/package.json")));

export interface CliRun {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface CliOptions {
  readonly address: string;
  readonly cwd?: string;
  readonly stdin?: string | Uint8Array;
  readonly env?: Readonly<Record<string, string>>;
  /** Sends SIGINT after this line appeared on stdout or stderr. */
  readonly interruptAt?: RegExp;
}

/** Runs the compiled command in its own process. */
export async function safefile(args: readonly string[], options: CliOptions): Promise<CliRun> {
  const { SAFEFILE_ADDRESS: _own, ...env } = process.env;
  const child = spawn(NODE, [MAIN, ...args], {
    cwd: options.cwd,
    env: { ...env, SAFEFILE_ADDRESS: options.address, ...options.env },
    stdio: ["pipe", "pipe", "pipe"],
  });
  endWithParent(child);
  const out: Buffer[] = [];
  const err: Buffer[] = [];
  let interrupted = options.interruptAt === undefined;
  const look = () => {
    if (interrupted || !options.interruptAt?.test(Buffer.concat([...out, ...err]).toString())) return;
    interrupted = true;
    child.kill("SIGINT");
  };
  for (const [stream, chunks] of [
    [child.stdout, out],
    [child.stderr, err],
  ] as const) {
    stream.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      look();
    });
  }
  child.stdin.on("error", () => undefined);
  child.stdin.end(options.stdin ?? "");
  const code = await new Promise<number | null>((resolve) => child.once("close", resolve));
  return { code, stdout: Buffer.concat(out).toString("latin1"), stderr: Buffer.concat(err).toString() };
}

/** Parses one JSON object per line. */
export function jsonLines(stdout: string): Record<string, unknown>[] {
  return Buffer.from(stdout, "latin1")
    .toString()
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as Record<string, unknown>);
}

export async function tempDir(cleanup: Cleanup): Promise<string> {
  const dir = await mkdtemp(path.join(await realpath(tmpdir()), "safefile-local-"));
  cleanup.defer(() => removeTree(dir));
  // A replica must reach the files there.
  if (IS_ROOT) await chmod(dir, 0o755);
  return dir;
}
