import { type Access, ADDRESS_DEFAULT, accessOf, type Environment } from "@safefile/client";
import { type Command, Option } from "commander";

const ACCESS_FLAGS = ["--address", "--profile", "--ca", "--cert", "--key", "--server-name", "--token-file", "--volume"];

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
    .addOption(address.default(ADDRESS_DEFAULT))
    .option("--profile <name>", "a profile in ~/.config/safefile/config.yaml; also SAFEFILE_PROFILE")
    .option("--ca <file>", "the authorities that vouch for the replica, as PEM; turns on TLS")
    .option("--cert <file>", "your certificate, as PEM")
    .option("--key <file>", "the key of your certificate, as PEM")
    .option("--server-name <name>", "the name that the replica's certificate must have; turns on TLS")
    .option("--token-file <file>", "a file with your token; also SAFEFILE_TOKEN_FILE");
}

/**
 * Returns the options that the user typed to choose the replica, the credentials and the volume. A message that
 * suggests another command appends them, so that the suggested command reaches the same volume.
 */
export function accessWords(command: Command): string[] {
  return ACCESS_FLAGS.flatMap((flag) => {
    const name = new Option(flag).attributeName();
    return command.getOptionValueSource(name) === "cli" ? [flag, command.getOptionValue(name) as string] : [];
  });
}

/** Resolves the service's address and the caller's credentials from the options, the environment and the profiles. */
export function accessFor(command: Command, env: Environment): Promise<Access> {
  const { address, profile, serverName, ca, cert: certificate, key, tokenFile } = command.opts<AccessFlags>();
  const typed = command.getOptionValueSource("address") === "cli" ? address : undefined;
  return accessOf({ address: typed, profile, serverName, ca, certificate, key, tokenFile }, env);
}
