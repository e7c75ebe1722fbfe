import { existsSync } from "node:fs";
import path from "node:path";
import type { Config } from "../config/config.js";
import { NamedFileError } from "../config/named-files.js";
import { passing } from "../config/refused-start.js";
import { openPaired } from "../history/pairing.js";
import { assertNotLost, NewVolumeRefusedError } from "../mirror/lost-volume.js";
import { repairAdvice, unreadableAdvice } from "../model/repair-advice.js";
import { FormatDamagedError, FormatError, openFormat, UnfinishedRebuildError } from "../storage/protocol/format.js";
import { livingReplica } from "../storage/recovery/living-replica.js";
import { Reserve } from "../volume/reserve/reserve.js";
import { orFromReserve } from "../volume/reserve/reserve-use.js";
import { unreadableFileOf } from "../volume/unreadable.js";
import { codeOf, succeeded, VolumeRefusedError } from "../volume/volume.js";
import { MountGuard } from "./mount-guard.js";
import { checkListen } from "./port.js";
import { findRedis } from "./redis-program.js";
import { RunFile } from "./run-file.js";
import { StartError } from "./start-error.js";
import { type SupervisedRun, supervise } from "./supervisor.js";

/**
 * At startup, the server watches the heartbeats on the volume for this many heartbeat intervals, to detect another
 * running replica.
 */
const BEATS = 2;
const SEVERAL_REPLICAS = `Several replicas need a shared Redis. End that server, and start each replica with:
  safefile-server DIR --redis redis://HOST:6379 --listen HOST:PORT
For development, one command starts them all: safefile-server dev DIR --replicas 2`;

/**
 * Serves a volume with a private Redis, which runs as a child process and holds the index of the history. Redis keeps
 * its files on the volume, so a backup or a container needs no second directory. It also means that a restored backup
 * of the volume comes with the index that matches it.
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
  // For a new volume, check that the ports are free before anything is created, so that a failed start leaves the
  // directory untouched. For a volume that was served before, check only after `takeVolume`. A killed server may have
  // left its replica running on the port, and `takeVolume` terminates that replica.
  if (!existsSync(state)) await checkAddresses();
  // A development cluster often has a new directory at each start, and each would leave a note.
  const mountGuard = dev ? undefined : await MountGuard.of(volume, process.env);
  await mountGuard?.assertMounted();
  const runFile = await takeVolume(config, volume, state, notices).catch((error: Error) => {
    if (error instanceof UnfinishedRebuildError) throw new StartError(`${error.message}.`);
    if (error instanceof FormatDamagedError)
      throw new StartError(`${error.message}. ${repairAdvice(volume, config.historyRoot)}`);
    if ([FormatError, VolumeRefusedError, NewVolumeRefusedError, NamedFileError].some((type) => error instanceof type))
      throw new StartError(error.message, { cause: error });
    const file = unreadableFileOf(error);
    if (file)
      throw passing(
        new StartError(`A file of the store cannot be read. ${unreadableAdvice(file, volume, config.historyRoot)}`),
      );
    if (codeOf(error) === undefined) throw error;
    throw new StartError(
      `${state} cannot be written (${codeOf(error)}). The server's own Redis keeps its files there: ` +
        "make the volume writable, or name another Redis with --redis.",
      { cause: error },
    );
  });
  await mountGuard?.record();
  await checkAddresses();
  await supervise({ config, volume, state, runFile, redisProgram, dev, notices, invitation });
}

/**
 * Locks the volume for this server, and throws if another replica serves it. Replicas of one volume coordinate through
 * a shared Redis, and the other replica cannot be using this server's private one.
 */
async function takeVolume(
  config: Config,
  root: string,
  state: string,
  notices: SupervisedRun["notices"],
): Promise<RunFile> {
  await assertNotLost(config);
  // `openPaired` takes an optional callback for failed fsyncs. None is needed here: the failing call also throws, which
  // aborts the start before any client is served.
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
  const advice = "All replicas of a volume need the same Redis: name it with --redis or --config.";
  throw passing(new StartError(`A replica (${other}) serves ${root}. ${advice}`));
}
