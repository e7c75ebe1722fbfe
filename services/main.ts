/** The program of a replica. With the argument `recover` it recovers a volume after a power cut, and ends. */

import { setMaxListeners } from "node:events";
import { pino } from "pino";
import { ListenError } from "./api/grpc/server.js";
import { type Config, ConfigError, loadConfig } from "./config/config.js";
import { NamedFileError } from "./config/named-files.js";
import { VolumeUnavailableError } from "./errors/index.js";
import { PackKeyError } from "./history/locked-packs.js";
import { ManifestLostError } from "./history/witness.js";
import { EXIT_CONFIG, EXIT_CUT_OFF, EXIT_FAILED, EXIT_LEFT } from "./model/exit-codes.js";
import { shutdownTelemetry } from "./monitoring/telemetry/register.js";
import { RedisSettingError } from "./redis/examination.js";
import { OldReplicaError } from "./replica/old-replicas.js";
import { runRecover } from "./replica/recover-command.js";
import { Replica } from "./replica/replica.js";
import { segmentName } from "./storage/journal/position.js";
import { JournalCorruptError } from "./storage/journal/reader.js";
import { volumeError } from "./storage/protocol/client-error.js";
import { FormatError } from "./storage/protocol/format.js";
import { isDamage } from "./storage/protocol/heads.js";
import { keepTrimming } from "./volume/allocator.js";
import { pulse } from "./volume/pulse.js";
import { VolumeRefusedError } from "./volume/volume.js";

/** When the process ends, it does not wait for file calls that take longer. Its exit code is then that of a kill. */
const HUNG_MS = 1_000;

/** Errors of the start whose message says what the operator has to change, and the line of the log for each. */
const REFUSALS = [
  [VolumeRefusedError, "volumeRoot cannot be used"],
  [FormatError, "volumeRoot cannot be used"],
  [ListenError, "listen cannot be used"],
  [NamedFileError, "a file of the settings cannot be used"],
  [ManifestLostError, "the manifest is lost"],
  [PackKeyError, "packKeyFile cannot be used"],
  [OldReplicaError, "a replica of version 0.1.0 serves the volume"],
  [RedisSettingError, "Redis cannot be used as it is set"],
] as const;

/** What the log says about damage that keeps the replica from starting. */
function damageFacts(error: Error): object {
  const at = error instanceof JournalCorruptError ? error.at : undefined;
  return {
    error: error.message,
    file: at && `.safefile/${segmentName(at.incarnation, at.segment)}`,
    advice:
      "The replica cannot start without this part of the history. Check the disk, put the damaged or missing file back from a backup that has all its records, and start again.",
  };
}

// libuv reads this at the first file call. Its 4 threads are too few: each flush occupies one, a large content two, and
// on a network volume each call occupies one.
process.env.UV_THREADPOOL_SIZE ??= "32";
process.umask(0o022);
setMaxListeners(0);

function readConfig(): Config {
  try {
    return loadConfig(process.env);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    process.stderr.write(`The settings cannot be used:\n${error.message}\n`);
    process.exit(EXIT_CONFIG);
  }
}

/** Ends the process. An ordinary exit would wait for file calls, and those to a volume that hangs never end. */
function exit(code: number): never {
  if (pulse.silentMs > HUNG_MS) process.kill(process.pid, "SIGKILL");
  process.exit(code);
}

async function serve(config: Config): Promise<void> {
  const log = pino({ level: config.logLevel });
  keepTrimming();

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

  /** Ends the process when the operator has to change something before the replica can start. */
  const refuse = async (error: unknown, started?: Replica): Promise<never> => {
    if (isDamage(error)) {
      // The incarnation stays open, as after a crash: its recovery may have stopped halfway.
      log.fatal(damageFacts(error as Error), "the history is damaged");
      exit(EXIT_FAILED);
    }
    const what = REFUSALS.find(([type]) => error instanceof type)?.[1];
    if (what === undefined && volumeError(error) instanceof VolumeUnavailableError)
      leave(`the volume was lost during the start: ${String(error)}`);
    if (what === undefined) throw error;
    log.fatal({ error: (error as Error).message }, what);
    await started?.stop().catch(() => false); // Closes the incarnation, so that no other replica has to resolve it.
    return exit(EXIT_CONFIG);
  };

  const onRefused = (error: Error): void => void refuse(error, replica);
  const replica: Replica = await Replica.start(config, log, leave, () => end("DrainReplica"), onRefused).catch(
    (error) => refuse(error),
  );
  const addresses = await replica.serve().catch((error) => refuse(error, replica));
  let signals = 0;
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    process.on(signal, () => {
      signals += 1;
      if (signals > 1) exit(EXIT_CUT_OFF);
      end(signal);
    });
  }

  // After the signals are handled: a program that waits for this line may send one at once.
  log.info({ address: addresses.join(","), incarnation: replica.id, volume: config.volumeName }, "ready");
}

const [command, ...others] = process.argv.slice(2);
if ((command !== undefined && command !== "recover") || others.length > 0) {
  process.stderr.write(
    `There is no ${JSON.stringify(process.argv.slice(2).join(" "))}. Without an argument this serves a volume; \`recover\` recovers it after a power cut and ends.\n`,
  );
  process.exit(EXIT_CONFIG);
}
const config = readConfig();
if (command === "recover") exit(await runRecover(config));
else await serve(config);
