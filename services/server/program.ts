/**
 * The command `safefile-server`. Its arguments become environment variables, which the replica reads with its other
 * settings.
 */
import { existsSync } from "node:fs";
import { Command, InvalidArgumentError, Option } from "commander";
import { type Config, loadConfig } from "../config/config.js";
import { readConfigFile } from "../config/file.js";
import { treeRebuildCommand } from "../config/rebuild-command.js";
import { redisSettings } from "../config/redis.js";
import { withoutSecrets } from "../config/secret-urls.js";
import { variableOf } from "../config/variables.js";
import { EXIT_CONFIG } from "../model/exit-codes.js";
import { VERSION } from "../model/version.js";
import { HEAP_ARGUMENTS, heapLimitFor, NODE_ARGUMENTS, nodeVariables, REPLICA_MAIN } from "../node-arguments.js";
import type { DevOptions } from "./dev.js";
import { StartError } from "./start-error.js";

interface Options {
  readonly config?: string;
  readonly history?: string;
  readonly listen?: string;
  readonly redis?: string;
}

const { env } = process;

/**
 * Refuses an argument that is empty or has surrounding spaces. Arguments are passed on as environment variables, where
 * spaces would be silently trimmed, and an empty value would count as unset.
 */
function exact(value: string): string {
  if (value !== "" && value === value.trim()) return value;
  throw new InvalidArgumentError("It is empty, or begins or ends with a space.");
}

const listed = (value: string, before?: string): string => (before ? `${before},${exact(value)}` : exact(value));

/** Whether the user gave a setting, even with its default value. */
const isGiven = (key: string): boolean =>
  Boolean(env[variableOf(key)]?.trim()) || readConfigFile(env.SAFEFILE_CONFIG?.trim() || undefined).has(key);

function readSettings(directory: string | undefined, options: Options): Config {
  if (directory) env.SAFEFILE_VOLUME_ROOT = directory;
  if (options.config) env.SAFEFILE_CONFIG = options.config;
  if (options.history) env.SAFEFILE_HISTORY_ROOT = options.history;
  if (options.listen) env.SAFEFILE_LISTEN = options.listen;
  if (options.redis) env.SAFEFILE_REDIS_URLS = options.redis;
  const config = loadConfig(env);
  if (!isGiven("volumeRoot"))
    throw new StartError("Name the volume's directory, as an argument or as the setting volumeRoot. --help says more.");
  return config;
}

function settings(directory: string | undefined, options: Options): Config {
  const config = readSettings(directory, options);
  assertExists(config.volumeRoot, treeRebuildCommand(config));
  return config;
}

/**
 * Throws if the directory is missing. Creating it would turn a mistyped name or a missing mount into an empty volume.
 */
function assertExists(directory: string, rebuild?: string): void {
  if (existsSync(directory)) return;
  if (directory.includes("://"))
    throw new StartError("The volume must be a directory, and not a URL. --help says more.");
  throw new StartError(
    `${JSON.stringify(directory)} does not exist, or this user cannot reach it. Create or mount the directory first.` +
      (rebuild ? ` If the volume is lost, run ${rebuild}.` : ""),
  );
}

/** Replaces this process, so that the replica itself gets the signals and gives the exit code. */
const become = (...args: string[]): never => process.execve!(process.execPath, [process.execPath, ...args], env);

const DIRECTORY = "the volume, which must exist (setting: volumeRoot)";
export const program: Command = new Command("safefile-server")
  .description("Serves a directory as a Safefile volume. Starts a Redis of its own where none is configured.")
  .argument("[DIR]", DIRECTORY, exact)
  .option("--history <DIR>", "a directory outside the volume for its history (setting: historyRoot)", exact)
  .option("--listen <ADDRESS>", "host:port or unix:PATH; repeatable (default: 127.0.0.1:7420)", listed)
  .option("--redis <URL>", "a Redis that all replicas of the volume share; give 1, 3 or 5", listed)
  .option("--config <FILE>", "the file of settings (default: ./safefile.yaml, if it exists)", exact)
  .version(VERSION)
  .addHelpText("after", "\nArguments win over SAFEFILE_* variables, and those over the file. SIGTERM drains.")
  .configureOutput({ outputError: (message, write) => write(withoutSecrets(message, process.argv.slice(2))) })
  .configureHelp({ showGlobalOptions: true })
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT_CONFIG))
  .action(serve);

async function serve(directory: string | undefined, options: Options): Promise<void> {
  const config = settings(directory, options);
  Object.assign(env, nodeVariables(config));
  if (Object.keys(redisSettings).some(isGiven)) become(...NODE_ARGUMENTS, ...heapLimitFor(config), REPLICA_MAIN);
  const { serveEmbedded } = await import("./embedded.js");
  await serveEmbedded(config);
}

program
  .command("dev")
  .description("start a cluster for development and tests: replicas, their Redis and the console, on free ports")
  .argument("[DIR]", "the volume, which must exist and is kept (default: a temporary one, removed at the end)", exact)
  .option("--replicas <N>", "how many replicas, from 1 to 9 (default: 3)", replicaCount)
  .option("--json", "print one line of JSON when all are ready: addresses, pids, console, volume")
  .option("--until-stdin-closes", "end when stdin closes, as a pipe does when the program at its other end dies")
  .addHelpText(
    "after",
    "\nHere --listen is the first replica's address, and --redis and --config are refused." +
      "\nSettings come from SAFEFILE_* variables only. A replica that is killed or drained starts again." +
      "\nTo serve a directory named dev: safefile-server ./dev",
  )
  .action(async (directory: string | undefined, own: DevOptions) => {
    const options = program.opts<Options>();
    // Whoever means that volume would otherwise write to a temporary one, which is removed at the end.
    if (directory === undefined && Object.keys(own).length === 0 && existsSync("dev/.safefile"))
      throw new StartError(
        '"dev" is both a command and a volume here, so nothing was started. Write `safefile-server ./dev` for the volume, or add `--replicas 3` for a development cluster.',
      );
    if (options.redis) throw new StartError("dev starts a Redis of its own. Leave out --redis.");
    if (options.config) throw new StartError("dev reads no file of settings. Use SAFEFILE_* variables, not --config.");
    if (options.history) env.SAFEFILE_HISTORY_ROOT = options.history;
    if (directory !== undefined) assertExists(directory);
    else if (env.SAFEFILE_HISTORY_ROOT?.trim())
      throw new StartError("A temporary volume has no history root. Name a directory, or leave out historyRoot.");
    const { serveDev } = await import("./dev.js");
    await serveDev(directory, { ...own, listen: options.listen });
  });

function replicaCount(value: string): number {
  if (/^[1-9]$/.test(value)) return Number(value);
  throw new InvalidArgumentError("It must be a number from 1 to 9.");
}

program
  .command("recover")
  .description("recover the volume after a power cut, and end; needs no Redis")
  .argument("[DIR]", DIRECTORY, exact)
  .action((directory: string | undefined) => {
    settings(directory, program.opts());
    become(REPLICA_MAIN, "recover");
  });

program
  .command("repair")
  .description("make again what the volume has lost below .safefile, and say what is gone; stop all replicas first")
  .argument("[DIR]", DIRECTORY, exact)
  .option("--dry-run", "change nothing")
  .option("--skip-contents", "read only records, which is faster; `safefile verify` reads the contents later")
  .option("--give-up-keys", "go on without the packs whose key is not in packKeyFile")
  .action((directory: string | undefined, given: Record<string, boolean>, { options }: Command) => {
    settings(directory, program.opts());
    const flags = options.flatMap((option) => (given[option.attributeName()] ? (option.long ?? []) : []));
    become(REPLICA_MAIN, "repair", ...flags);
  });

program
  .command("rebuild")
  .description("make a volume anew from its mirror or history root; after an interruption, the same command goes on")
  .argument("<DIR>", "an empty or missing directory; with --in-place, the volume's own", exact)
  .option(
    "--from <URL>",
    "the mirror: file:///DIRECTORY or s3://BUCKET/PREFIX; without it, --history and --in-place",
    exact,
  )
  .addOption(
    new Option(
      "--as-of <TIME>",
      "the last state before this time: 10:30, yesterday, 2h or 2026-05-04T13:00:00Z",
    ).conflicts("snapshot"),
  )
  .option("--snapshot <NAME>", "give the files of this snapshot's tree its revisions", exact)
  .option("--path <TREE>", "write only the live files of this tree; the history is whole all the same", exact)
  .option("--key-file <FILE>", "the keys of an encrypted volume (setting: packKeyFile)", exact)
  .option("--in-place", "bring the lost volume itself back: it keeps its id, its mirror, and files that are there")
  .option("--allow-incomplete", "take a state even if the mirror lacks some of its files")
  .action((directory: string, { keyFile, ...request }: Record<string, string | undefined>) => {
    if (keyFile) env.SAFEFILE_PACK_KEY_FILE = keyFile;
    const config = readSettings(directory, program.opts());
    if (request.from === undefined && config.historyRoot === undefined)
      program.error("error: required option '--from <URL>' not specified");
    become(...HEAP_ARGUMENTS, ...heapLimitFor(config), REPLICA_MAIN, "rebuild", JSON.stringify(request));
  });

program
  .command("move-history")
  .description("move the history from .safefile to the directory of --history; stop all replicas first")
  .argument("[DIR]", DIRECTORY, exact)
  .option("--back", "move it from there into .safefile")
  .addHelpText("after", "\nAfter an interruption, the same command goes on, and the opposite one undoes the move.")
  .action((directory: string | undefined, { back }: { readonly back?: true }) => {
    settings(directory, program.opts());
    become(REPLICA_MAIN, "move-history", ...(back ? ["--back"] : []));
  });

/**
 * Runs `init`, `add-replica` or `renew`, and prints its output. Their code is imported lazily, so serving does not load
 * it.
 */
async function setUp(command: (all: typeof import("./setup/commands.js")) => Promise<string[]>): Promise<void> {
  if (program.opts<Options>().config) throw new StartError("--config has no effect here: the settings are in DIR.");
  process.stdout.write(`${(await command(await import("./setup/commands.js"))).join("\n")}\n`);
}

const SETUP = "the directory that `init` has written";
const HOST = "a name or IP address by which clients reach this host, for the certificate; repeatable";

program
  .command("init")
  .description("write a set-up for production: settings, certificates, a token, policies, Redis and units of systemd")
  .argument("<DIR>", "a missing or empty directory, such as /etc/safefile", exact)
  .requiredOption("--data <DIR>", "the volume; it is made if its parent exists", exact)
  .option("--mirror <URL>", "the second copy of the history: file:///DIRECTORY or s3://BUCKET/PREFIX", exact)
  .option("--replicas <N>", "how many replicas run on this host", exact, "2")
  .option("--host <NAME>", `${HOST} (default: its host name)`, listed)
  .option("--user <NAME>", "who runs the replicas; made if missing (default: safefile; without root, you)", exact)
  .option("--metrics <ADDRESS>", "where the first replica serves metrics", exact, "127.0.0.1:9464")
  .addHelpText(
    "after",
    "\nHere --listen is the first replica's address, 0.0.0.0:7420 by default. Each further replica takes the next ports." +
      "\nWithout --redis, the set-up has a Redis on loopback, at the port before the first replica's.",
  )
  .action((directory: string, flags) => setUp(({ init }) => init(directory, { ...flags, ...program.opts() })));

program
  .command("add-replica")
  .description("write the unit of one more replica into a set-up, with the next ports")
  .argument("<DIR>", SETUP, exact)
  .hook("preAction", refuseGlobalOptions)
  .action((directory: string) => setUp(({ addReplica }) => addReplica(directory)));

program
  .command("renew")
  .description("give the replicas of a set-up a new certificate, which they take within 10 seconds")
  .argument("<DIR>", SETUP, exact)
  .option("--host <NAME>", `one more: ${HOST}`, listed)
  .hook("preAction", refuseGlobalOptions)
  .action((directory: string, { host }) => setUp(({ renew }) => renew(directory, host)));

function refuseGlobalOptions(command: Command): void {
  const [given] = Object.keys(program.opts());
  if (given) throw new StartError(`--${given} has no effect on ${command.name()}. Nothing was changed.`);
}
