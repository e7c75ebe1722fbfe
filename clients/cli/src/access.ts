import { readFile } from "node:fs/promises";
import type { ClientOptions } from "@safefile/client";
import { type Command, Option } from "commander";
import { refuseEmpty } from "./commands/command-line.js";
import { type Access, type Environment, Profiles } from "./profile.js";
import { textOf } from "./text.js";
import { TokenCommand } from "./token-command.js";

export const ADDRESS = "127.0.0.1:7420";
/** These schemes of gRPC have commas of their own. */
const SCHEME = /^(unix|unix-abstract|ipv4|ipv6|dns|xds):/;
const ACCESS_FLAGS = ["--address", "--profile", "--ca", "--cert", "--key", "--server-name", "--token-file", "--volume"];
const VARIABLES = ["SAFEFILE_ADDRESS", "SAFEFILE_PROFILE", "SAFEFILE_TOKEN_FILE"];

export interface AccessFlags {
  readonly address: string;
  readonly profile?: string;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly serverName?: string;
  readonly tokenFile?: string;
}

/** Adds the options that say where the service is and who the caller is. */
export function addAccessOptions(command: Command): Command {
  const address = new Option(
    "--address <host:port>",
    "the address of a replica, or several with commas between; also SAFEFILE_ADDRESS",
  );
  return command
    .addOption(address.default(ADDRESS))
    .option("--profile <name>", "a profile in ~/.config/safefile/config.yaml; also SAFEFILE_PROFILE")
    .option("--ca <file>", "the authorities that vouch for the replica, as PEM; turns on TLS")
    .option("--cert <file>", "your certificate, as PEM")
    .option("--key <file>", "the key of your certificate, as PEM")
    .option("--server-name <name>", "the name that the replica's certificate must have; turns on TLS")
    .option("--token-file <file>", "a file with your token; also SAFEFILE_TOKEN_FILE");
}

/**
 * Puts together where the service is and who the caller is. The command line comes first, then the variables, then the
 * profile that the configuration names itself. A profile that is named on the command line or in a variable belongs
 * there. Nothing is taken from behind the place that has the address, so no credentials go to an address for which they
 * were not meant.
 */
export function accessOf(command: Command, env: Environment): Access {
  const flags = command.opts<AccessFlags>();
  const profiles = new Profiles(env);
  const isTyped = command.getOptionValueSource("address") === "cli";
  const typed = {
    addresses: isTyped ? addressesIn(flags.address) : undefined,
    serverName: flags.serverName,
    ca: flags.ca,
    certificate: flags.cert,
    key: flags.key,
    tokenFile: flags.tokenFile,
  };
  const inVariables = {
    addresses: env.SAFEFILE_ADDRESS ? addressesIn(env.SAFEFILE_ADDRESS) : undefined,
    tokenFile: env.SAFEFILE_TOKEN_FILE || undefined,
  };
  const onCommandLine = filled(typed, flags.profile === undefined ? {} : profiles.named(flags.profile));
  if (onCommandLine.addresses !== undefined) return onCommandLine;
  const { SAFEFILE_PROFILE: profile } = env;
  // Taken for unset, an empty variable would send the command to another replica, or as another caller.
  const empty = VARIABLES.find((name) => env[name] === "");
  if (empty !== undefined) refuseEmpty(empty, "give it a value, or unset it");
  const withVariables = filled(filled(onCommandLine, inVariables), profile ? profiles.named(profile) : {});
  return withVariables.addresses === undefined ? filled(withVariables, profiles.usual) : withVariables;
}

/** The options that were typed to choose the replica, the caller and the volume. A proposed command repeats them. */
export function accessWords(command: Command): string[] {
  return ACCESS_FLAGS.flatMap((flag) => {
    const name = new Option(flag).attributeName();
    return command.getOptionValueSource(name) === "cli" ? [flag, command.getOptionValue(name) as string] : [];
  });
}

/** The options of a client with this access. A token command runs once before, so that a login has all the time it needs. */
export async function clientOptions(access: Access, signal: AbortSignal): Promise<ClientOptions> {
  const { addresses = [ADDRESS], serverName, ca, certificate, key, tokenFile, tokenCommand } = access;
  const options = { addresses, serverName, ca, certificate, key };
  // Read for each call, because such files are replaced while a command runs.
  if (tokenFile !== undefined)
    return { ...options, token: async () => textOf(await readFile(tokenFile), tokenFile).trim() };
  if (tokenCommand === undefined) return options;
  const command = new TokenCommand(tokenCommand, signal);
  await command.token(false);
  return { ...options, token: (isRefused) => command.token(isRefused) };
}

/** Adds what `upper` lacks. A certificate keeps its own key, and a token excludes another one. */
function filled(upper: Access, lower: Access): Access {
  const hasIdentity = upper.certificate !== undefined || upper.key !== undefined;
  const hasToken = upper.tokenFile !== undefined || upper.tokenCommand !== undefined;
  const { certificate, key } = hasIdentity ? upper : lower;
  const { tokenFile, tokenCommand } = hasToken ? upper : lower;
  return {
    addresses: upper.addresses ?? lower.addresses,
    serverName: upper.serverName ?? lower.serverName,
    ca: upper.ca ?? lower.ca,
    ...{ certificate, key, tokenFile, tokenCommand },
  };
}

const addressesIn = (text: string): readonly string[] => (SCHEME.test(text) ? [text] : text.split(","));
