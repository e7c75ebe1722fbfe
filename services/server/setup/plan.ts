/** Checks what `init` was asked for, before anything is written. */
import { existsSync, readdirSync, realpathSync, statSync } from "node:fs";
import { hostname } from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { addressProblem, hostAndPortOf } from "../../config/address.js";
import { loadConfig } from "../../config/config.js";
import { mirrorProblem } from "../../config/mirror.js";
import { parseMirrorUrl } from "../../config/mirror-url.js";
import { shellWord } from "../../model/paths/shown-name.js";
import { findRedis } from "../redis-program.js";
import { StartError } from "../start-error.js";
import { movedBy, type ReplicaAddresses, WILDCARDS } from "./addresses.js";
import { checkOpenssl, hostsIn, isHost } from "./certificates.js";
import { SetupLayout } from "./layout.js";

export interface InitFlags {
  readonly data: string;
  readonly replicas: string;
  readonly metrics: string;
  readonly history?: string;
  readonly mirror?: string;
  readonly host?: string;
  readonly user?: string;
  readonly listen?: string;
  readonly redis?: string;
}

export interface SetupPlan {
  readonly layout: SetupLayout;
  readonly volume: string;
  readonly history: string | undefined;
  readonly mirrorUrl: string | undefined;
  readonly mirrorDirectory: string | undefined;
  /** The names in the certificate. Remote clients connect to the first. */
  readonly hosts: readonly [string, ...string[]];
  readonly replicas: readonly ReplicaAddresses[];
  readonly redisUrls: readonly string[];
  /** Undefined when the replicas use a Redis that is there already. */
  readonly redis: { readonly program: string; readonly port: number } | undefined;
  /** The command lines that run `safefile-server` and `safefile` of this installation. */
  readonly server: readonly string[];
  readonly command: readonly string[];
}

const LISTEN = "0.0.0.0:7420";
const REPLICAS_MAX = 16;

/** Throws StartError, or ConfigError. */
export function planSetup(directory: string, flags: InitFlags): SetupPlan {
  const layout = new SetupLayout(directory);
  const volume = path.resolve(flags.data);
  const history = flags.history === undefined ? undefined : path.resolve(flags.history);
  checkUnused(layout);
  const problem = mirrorProblem({ mirrorUrl: flags.mirror, volumeRoot: volume });
  if (problem) throw new StartError(`--mirror ${problem}.`);
  const mirror = flags.mirror === undefined ? undefined : parseMirrorUrl(flags.mirror);
  const mirrorDirectory = mirror?.kind === "directory" ? mirror.directory : undefined;
  checkApart(
    Object.entries({ DIR: layout.directory, "--data": volume, "--history": history, "--mirror": mirrorDirectory }),
  );
  const replicas = replicasOf(flags);
  const { host, port } = hostAndPortOf(replicas[0]!.listen);
  const listening = WILDCARDS.includes(host) ? [] : [host];
  const named = flags.host === undefined ? [...listening, hostname()].filter(isHost) : hostsIn(flags.host);
  const [first = "localhost", ...others] = named;
  checkOpenssl();
  const redis = flags.redis === undefined ? { program: located(findRedis(process.env)), port: port - 1 } : undefined;
  if (replicas.some(({ metrics }) => hostAndPortOf(metrics).port === redis?.port))
    throw new StartError(`The port ${redis?.port} is needed for Redis. Choose another one with --metrics.`);
  const urls = flags.redis ?? `redis://127.0.0.1:${redis?.port}`;
  const { redisUrls } = loadConfig({ SAFEFILE_CONFIG: "/dev/null", SAFEFILE_REDIS_URLS: urls });
  return {
    ...{ layout, volume, history, mirrorUrl: flags.mirror, mirrorDirectory, replicas, redis, redisUrls, ...programs() },
    hosts: [first, ...others, ...listening, "localhost", "127.0.0.1", "::1"],
  };
}

function checkUnused({ directory }: SetupLayout): void {
  if (!existsSync(directory)) return;
  const found = statSync(directory);
  if (found.isDirectory() && readdirSync(directory).length === 0) {
    // Refuse a directory of another user, who could replace the units that systemd runs as root.
    if (found.uid !== process.geteuid?.())
      throw new StartError(`${directory} belongs to another user. Name a new one.`);
    return;
  }
  const word = shellWord(directory);
  throw new StartError(
    `${directory} is no empty directory, and was left as it is.\n` +
      `To change a set-up, edit its files, or use \`add-replica ${word}\` and \`renew ${word}\`.`,
  );
}

/**
 * Refuses directories that contain each other. For example, clients could read private keys that lie inside the volume,
 * and a mirror inside the volume would be lost together with it.
 */
function checkApart(named: readonly (readonly [what: string, place: string | undefined])[]): void {
  const locations = named.flatMap(([what, location]) =>
    location === undefined ? [] : { what, real: realOf(what, location) },
  );
  for (const inner of locations)
    for (const outer of locations)
      if (inner !== outer && path.relative(outer.real, inner.real).split("/")[0] !== "..")
        throw new StartError(`${inner.what} (${inner.real}) must lie outside ${outer.what} (${outer.real}).`);
}

function realOf(what: string, location: string): string {
  // Some fields of a systemd unit cannot escape control characters or backslashes. A trailing space would be lost when
  // the setting is trimmed.
  if (/[\p{Cc}\\]|\s$/u.test(location))
    throw new StartError(`${what} must have no control character, backslash or final space in its path.`);
  if (existsSync(location)) {
    if (statSync(location).isDirectory()) return realpathSync(location);
    throw new StartError(`${what}: ${location} is no directory.`);
  }
  const parent = path.dirname(location);
  // Require that the parent exists, so that a mistyped name or a missing mount does not become an empty volume or
  // mirror.
  if (!existsSync(parent)) throw new StartError(`${what}: ${parent} does not exist. Create or mount it first.`);
  return path.join(realpathSync(parent), path.basename(location));
}

function replicasOf({ replicas, listen = LISTEN, metrics }: InitFlags): ReplicaAddresses[] {
  const length = /^\d+$/.test(replicas) ? Number(replicas) : 0;
  if (length < 1 || length > REPLICAS_MAX) throw new StartError(`--replicas must be from 1 to ${REPLICAS_MAX}.`);
  for (const [flag, address] of Object.entries({ listen, metrics })) {
    const { port } = hostAndPortOf(address);
    // The lowest port is 1025: Redis takes the port just below the first replica's, and ports below 1024 need root.
    if (addressProblem(address) || address.startsWith("unix:") || port <= 1_024 || port > 65_535 - REPLICAS_MAX)
      throw new StartError(`--${flag} must be one host:port, with a port from 1025 to ${65_535 - REPLICAS_MAX}.`);
  }
  if (Math.abs(hostAndPortOf(listen).port - hostAndPortOf(metrics).port) < length)
    throw new StartError("The ports of --listen and --metrics overlap: each replica takes the next one of both.");
  return Array.from({ length }, (_, at) => movedBy({ listen, metrics }, at));
}

/** Resolves a program to an absolute path, because a systemd unit has another PATH. */
function located(program: string): string {
  const locations = (process.env.PATH ?? "").split(":").map((each) => path.resolve(each, program));
  return locations.find(existsSync) ?? program;
}

/**
 * Returns the command lines with which the systemd units run `safefile-server` and `safefile`. An installed package
 * with a bundled Node has launcher scripts in `bin/`. They are preferred, because their paths stay the same across
 * upgrades. Elsewhere, as in a Git clone, Node is called directly.
 */
function programs(): Pick<SetupPlan, "server" | "command"> {
  const here = (file: string): string => fileURLToPath(new URL(file, import.meta.url));
  const real = here("../../../../");
  // The archive has a directory for each version, and beside them a link to the current one.
  const link = here("../../../../../safefile");
  const top = existsSync(link) && `${realpathSync(link)}/` === real ? `${link}/` : real;
  const node = process.execPath;
  const isPackage = path.basename(here("../../../")) === "lib";
  if (isPackage && node.includes("/node_modules/node-linux-"))
    return { server: [`${top}bin/safefile-server`], command: [`${top}bin/safefile`] };
  return {
    server: [node, here("../main.js")],
    command: [node, `${top}${isPackage ? "lib" : "clients"}/cli/bundle/safefile.cjs`],
  };
}
