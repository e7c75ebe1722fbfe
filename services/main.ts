/**
 * The entry point of a replica. With the argument `recover`, `repair`, `rebuild` or `move-history`, it runs that
 * command instead of serving, and exits.
 */

import { setMaxListeners } from "node:events";
import { type Logger, pino } from "pino";
import { type Config, ConfigError, loadConfig } from "./config/config.js";
import { exitCodeOf, pauseBeforeExit } from "./config/refused-start.js";
import { VolumeUnavailableError } from "./errors/index.js";
import { REPLICA_UMASK } from "./model/attributes/umask.js";
import { EXIT_CONFIG, EXIT_CUT_OFF, EXIT_LEFT, EXIT_UNAVAILABLE } from "./model/exit-codes.js";
import { onStopSignals, outliveHangup } from "./model/stop-signals.js";
import { onExport } from "./monitoring/telemetry/gauges.js";
import { logIds } from "./monitoring/telemetry/log-ids.js";
import { LINES_DROPPED, LogOutput } from "./monitoring/telemetry/log-output.js";
import { isTraced, shutdownTelemetry } from "./monitoring/telemetry/register.js";
import { telemetryWarnings } from "./monitoring/telemetry/warnings.js";
import { timeCommandsInSteps } from "./redis/command-timeout.js";
import { runMoveHistory } from "./replica/offline/move-history-command.js";
import { runRecover } from "./replica/offline/recover-command.js";
import { REPAIR_FLAGS, runRepair } from "./replica/offline/repair-command.js";
import { failureOf, foreignFileOf, refusalOf } from "./replica/refusals.js";
import { Replica } from "./replica/replica.js";
import { isUnprotected, UNPROTECTED } from "./replica/unprotected.js";
import { volumeError } from "./storage/protocol/client-error.js";
import { stallDetector } from "./volume/stall-detector.js";
import { asControlOwner } from "./volume/store/control-owner.js";

/**
 * If file system calls have been stalled for longer than this at exit, the volume is taken to hang. `exit` then kills
 * the process with SIGKILL.
 */
const HUNG_MS = 1_000;

// Enlarge libuv's thread pool, which must happen before the first file call. The default of 4 is too small: each fsync
// blocks one thread, a large transfer two, and on a network volume every call blocks one.
process.env.UV_THREADPOOL_SIZE ??= "32";
process.umask(REPLICA_UMASK);
setMaxListeners(0);
outliveHangup();

async function readConfig(): Promise<Config> {
  try {
    return loadConfig(process.env);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    process.stderr.write(`The settings cannot be used:\n${error.message}\n`);
    const code = exitCodeOf(error);
    await pauseBeforeExit(code);
    process.exit(code);
  }
}

/**
 * Ends the process. `process.exit` waits for the file system calls in the thread pool, and would block forever if the
 * volume hangs. So in that case the process kills itself.
 */
function exit(code: number): never {
  if (stallDetector.silentMs > HUNG_MS) process.kill(process.pid, "SIGKILL");
  process.exit(code);
}

async function serve(config: Config): Promise<void> {
  const output = new LogOutput(process.stdout, (dropped) => log.warn({ dropped }, LINES_DROPPED));
  const log: Logger = pino({ level: config.logLevel, ...(isTraced && { mixin: logIds }) }, output);
  process.on("exit", () => output.flushSync());
  onExport((observe) => observe("logDropped", output.dropped));
  // Node's warnings and printed traces bypass the log. An error of theirs must not end the replica either.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);
  telemetryWarnings.logTo((warning) => log.warn({ warning }, "OpenTelemetry warns"));

  const leave = (reason: string): void => {
    log.fatal({ reason }, "leaving at once; start again to recover");
    exit(EXIT_LEFT);
  };

  let ending = false;
  const end = (why: string): void => {
    if (ending) return;
    ending = true;
    log.info({ why }, "stopping");
    replica
      .stop()
      .then(async (inOrder) => {
        await shutdownTelemetry();
        exit(inOrder ? 0 : EXIT_CUT_OFF);
      })
      .catch((error: unknown) => leave(String(error)));
  };

  /** Ends the process when the replica cannot start. */
  const refuse = async (error: unknown, started?: Replica): Promise<never> => {
    const refusal = refusalOf(error, config.volumeRoot, config.historyRoot);
    if (!refusal && volumeError(error) instanceof VolumeUnavailableError)
      leave(`the volume was lost during the start: ${String(error)}`);
    const { what, code, ...facts } = {
      ...(refusal ?? failureOf(error, config.volumeRoot, config.historyRoot)),
      ...(await foreignFileOf(error, config.volumeRoot)),
    };
    log.debug({ err: error }, "where the start has failed");
    log.fatal(facts, what);
    // After a refusal, shut down cleanly, so that no other replica has to recover this one. Any other error may have
    // interrupted the crash recovery that runs at startup. Exit without a clean shutdown then, so that the next start
    // treats this run as crashed.
    if (code === EXIT_CONFIG || code === EXIT_UNAVAILABLE) await started?.stop().catch(() => false);
    await pauseBeforeExit(code);
    return exit(code);
  };

  const replica: Replica = await Replica.start(config, log, leave, () => end("DrainReplica")).catch((error) =>
    refuse(error),
  );
  const addresses = await replica.serve().catch((error) => refuse(error, replica));
  onStopSignals(end, () => exit(EXIT_CUT_OFF));

  // Log "ready" only after the signal handlers are installed: a program that waits for this line may signal at once.
  log.info({ address: addresses.join(","), incarnation: replica.id, volume: config.volumeName }, "ready");
  if (await isUnprotected(replica.components).catch(() => false)) log.info({ unprotected: true }, UNPROTECTED);
}

const [command, ...others] = process.argv.slice(2);
if (command === "rebuild" && others.length === 1) {
  // `safefile-server rebuild` (server/program.ts) has already parsed the command line, and passes the options as one
  // JSON argument.
  const { runRebuild } = await import("./replica/offline/rebuild-command.js");
  exit(await runRebuild(await readConfig(), JSON.parse(others[0]!)));
}
const flags = command === "repair" ? REPAIR_FLAGS : command === "move-history" ? ["--back"] : [];
if (
  ![undefined, "recover", "repair", "move-history"].includes(command) ||
  others.some((each) => !flags.includes(each))
) {
  process.stderr.write(
    `There is no ${JSON.stringify(process.argv.slice(2).join(" "))}. Without an argument this serves a volume; \`recover\` recovers it after a power cut, and \`repair [${REPAIR_FLAGS.join("] [")}]\` makes again what it has lost.\n`,
  );
  process.exit(EXIT_CONFIG);
}
const config = await readConfig();
const asOwner = command && (await asControlOwner(config.volumeRoot));
if (asOwner) {
  // This process runs as root, but `.safefile` belongs to another user. Re-execute as that user, keeping root's
  // capabilities over files, so that new files get the right owner. That user can then send signals to the process.
  // Disable SIGUSR1, which would open Node's debugger and so give that user the capabilities.
  const node = [process.execPath, "--disable-sigusr1", ...process.execArgv];
  process.execve!(asOwner[0], [...asOwner, ...node, ...process.argv.slice(1)], process.env);
}
if (command === "recover") exit(await runRecover(config));
else if (command === "repair") exit(await runRepair(config, others));
else if (command === "move-history") exit(await runMoveHistory(config, others.length > 0));
else {
  timeCommandsInSteps();
  await serve(config);
}
