import { existsSync } from "node:fs";
import path from "node:path";
import type { Config } from "../config/config.js";
import { NamedFileError } from "../config/named-files.js";
import { openPaired } from "../history/pairing.js";
import { assertNotLost, NewVolumeRefusedError } from "../mirror/lost-volume.js";
import { repairAdvice } from "../model/repair-advice.js";
import { FormatError, openFormat, UnfinishedRebuildError } from "../storage/protocol/format.js";
import { livingReplica } from "../storage/recovery/living-replica.js";
import { Reserve } from "../volume/reserve.js";
import { orFromReserve } from "../volume/reserve-use.js";
import { codeOf, succeeded, VolumeRefusedError } from "../volume/volume.js";
import { checkListen } from "./port.js";
import { findRedis } from "./redis-program.js";
import { RunFile } from "./run-file.js";
import { StartError } from "./start-error.js";
import { type SupervisedRun, supervise } from "./supervisor.js";

/** How many heartbeat intervals the start waits to see whether another replica is alive. */
const BEATS = 2;
const SEVERAL_REPLICAS = `Several replicas need a shared Redis. End that server, and start each replica with:
  safefile-server DIR --redis redis://HOST:6379 --listen HOST:PORT
For development, one command starts them all: safefile-server dev DIR --replicas 2`;

/**
 * Serves a volume with a private Redis. Redis keeps its files on the volume, so a backup or a container needs no second
 * directory. And restoring an old copy of the volume also restores the matching index.
 */
export async function serveEmbedded(
  config: Config,
  options: Partial<Pick<SupervisedRun, "dev" | "notices" | "invitation">> = {},
): Promise<void> {
  const volume = path.resolve(config.volumeRoot);
  const {
    dev,
    notices = process.stdout,
    invitation = ({ address }) => `Safefile is ready at ${address}. Its volume is ${volume}.`,
  } = options;
  const state = path.join(volume, ".safefile/server");
  const redisProgram = findRedis(process.env);
  const checkAddresses = () => checkListen(config.listen, "--listen 127.0.0.1:7430");
  // For a new volume, check the ports first, so that a refused start leaves the directory untouched. For an existing
  // volume the check must wait: an orphaned replica may hold the port until `takeVolume` ends it.
  if (!existsSync(state)) await checkAddresses();
  const runFile = await takeVolume(config, volume, state, notices).catch((error: Error) => {
    if (error instanceof UnfinishedRebuildError) throw new StartError(`${error.message}.`);
    if (error instanceof FormatError)
      throw new StartError(`${error.message}. ${repairAdvice(volume, config.historyRoot)}`);
    if ([VolumeRefusedError, NewVolumeRefusedError, NamedFileError].some((type) => error instanceof type))
      throw new StartError(error.message);
    if (codeOf(error) === undefined) throw error;
    throw new StartError(
      `${state} cannot be written (${codeOf(error)}). The server's own Redis keeps its files there: ` +
        "make the volume writable, or name another Redis with --redis.",
    );
  });
  await checkAddresses();
  await supervise({ config, volume, state, runFile, redisProgram, dev, notices, invitation });
}

/**
 * Locks the volume for this server, and throws if another replica serves it. That replica would use a different Redis,
 * and so would share neither leases nor the index.
 */
async function takeVolume(
  config: Config,
  root: string,
  state: string,
  notices: SupervisedRun["notices"],
): Promise<RunFile> {
  await assertNotLost(config);
  // Pass no handler for failed fsyncs: the failing file call also throws, and no client is served yet.
  const volume = await openPaired({ ...config, volumeRoot: root });
  await openFormat(volume);
  const { volume: reserved } = await Reserve.open(volume, config);
  await orFromReserve(async () => {
    await succeeded(reserved.makeDirectory(volume.control("server")), ["EEXIST"]);
    await succeeded(reserved.createWith(volume.control("server/run.json"), "{}", false), ["EEXIST"]);
  });
  const launcher = { command: "safefile-server", advice: SEVERAL_REPLICAS, notices };
  const runFile = await RunFile.take(path.join(state, "run.json"), root, launcher);
  const other = await livingReplica(volume, BEATS * config.heartbeatMs);
  await volume.close();
  if (!other) return runFile;
  throw new StartError(
    `A replica (${other}) serves ${root}. ` +
      "All replicas of a volume need the same Redis: name it with --redis or --config.",
  );
}
