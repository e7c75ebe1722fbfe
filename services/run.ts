/**
 * `make run`: one replica with its own Redis and a volume in ./data, until Ctrl-C. The files of Redis and of this
 * program are in ./.run, so that the volume contains only the user's files and `.safefile`.
 */

import { mkdir } from "node:fs/promises";
import path from "node:path";
import { loadConfig } from "./config/config.js";
import { EXIT_FAILED } from "./model/exit-codes.js";
import { outliveHangup } from "./model/stop-signals.js";
import { checkListen } from "./server/port.js";
import { findRedis } from "./server/redis-program.js";
import { RunFile } from "./server/run-file.js";
import { StartError, stopWith } from "./server/start-error.js";
import { supervise } from "./server/supervisor.js";

const DEFAULT_ADDRESS = "127.0.0.1:7420";

function invitation(address: string, volume: string): string {
  const where = address === DEFAULT_ADDRESS ? "" : `SAFEFILE_ADDRESS=${address} `;
  const safefile = `  ${where}node_modules/.bin/safefile`;
  return `Safefile is ready at ${address}. Its volume is ${volume}; Ctrl-C ends it.

Try, in another terminal:

${safefile} put package.json try/package.json
${safefile} log try/package.json
${safefile} rollback try/package.json 1

\`make\` installed the command there; --help lists what else it does. Change the file by hand before the rollback:
your change is kept as a revision, too.`;
}

async function main(): Promise<void> {
  const config = loadConfig(process.env);
  const volume = path.resolve(config.volumeRoot);
  const state = path.resolve(".run");
  if (!path.relative(volume, state).startsWith(".."))
    throw new StartError(`The volume ${volume} must not hold ${state}: name another with SAFEFILE_VOLUME_ROOT.`);
  const wasMissing = (await mkdir(volume, { recursive: true })) !== undefined;
  // Who deletes ./data wants to start anew, but Redis remembers the volume. An empty `.safefile` allows a new one. Any
  // other directory may be missing with its mount, and a mirror or history root can bring the volume back.
  if (wasMissing && volume === path.resolve("data") && !config.mirrorUrl && !config.historyRoot)
    await mkdir(path.join(volume, ".safefile"), { mode: 0o700 });
  await mkdir(state, { recursive: true });
  const notices = process.stdout;
  const runFile = await RunFile.take(path.join(state, "run.json"), volume, { command: "make run", notices });
  await checkListen(config.listen, "SAFEFILE_LISTEN=127.0.0.1:7421 make run");
  const redisProgram = findRedis(process.env);
  await supervise({
    config,
    volume,
    state,
    runFile,
    redisProgram,
    notices,
    invitation: ({ address }) => invitation(address, volume),
  });
}

outliveHangup();
await main().catch((error: unknown) => stopWith(error, EXIT_FAILED));
