import { readFile } from "node:fs/promises";
import type { ClientOptions } from "./client-options.js";
import { type Access, type Environment, ProfileError, Profiles, savedTextOf } from "./profiles.js";
import { TokenCommand } from "./token-command.js";

/** Where a replica listens unless it is told otherwise. */
export const ADDRESS_DEFAULT = "127.0.0.1:7420";
/** An address with one of these gRPC schemes may contain commas, so it is not split. */
const SCHEME = /^(unix|unix-abstract|ipv4|ipv6|dns|xds):/;
const VARIABLES = ["SAFEFILE_ADDRESS", "SAFEFILE_PROFILE", "SAFEFILE_TOKEN_FILE"];

/** The settings given explicitly by a program or a command line. */
export interface GivenAccess extends Access {
  /** One address, or several with commas between. */
  readonly address?: string | undefined;
  /** The name of a profile. */
  readonly profile?: string | undefined;
}

/** Each option wins over variables and profiles, as the options of the command do. */
export interface EnvironmentOptions extends ClientOptions, Pick<GivenAccess, "profile" | "tokenFile"> {
  /** The variables. Default: those of the process. */
  readonly env?: Environment;
  /** Ends the `tokenCommand` of a profile, whenever it runs. */
  readonly signal?: AbortSignal;
}

/**
 * Resolves address and credentials. The order of precedence is: explicit settings, environment variables, the default
 * profile. A profile named explicitly or in a variable ranks with that source. Sources below the one that supplies the
 * address are ignored, so credentials never go to an address that they were not meant for.
 */
export async function accessOf(given: GivenAccess, env: Environment = process.env): Promise<Access> {
  const profiles = new Profiles(env);
  if (given.address !== undefined && given.addresses !== undefined)
    throw new ProfileError("Give `address` or `addresses`, not both.");
  const own = { ...given, addresses: given.address === undefined ? given.addresses : addressesIn(given.address) };
  const first = filled(own, given.profile === undefined ? {} : await profiles.named(given.profile));
  if (first.addresses !== undefined) return first;
  // Treating an empty variable as unset would send the calls to another replica, or under another identity.
  const empty = VARIABLES.find((name) => env[name] === "");
  if (empty !== undefined) {
    throw new ProfileError(
      `${empty} is empty, as from a variable that is not set: give it a value, or unset it. Nothing was done.`,
    );
  }
  const { SAFEFILE_ADDRESS: address, SAFEFILE_PROFILE: profile, SAFEFILE_TOKEN_FILE: tokenFile } = env;
  const inVariables = { addresses: address ? addressesIn(address) : undefined, tokenFile };
  const second = filled(filled(first, inVariables), profile ? await profiles.named(profile) : {});
  return second.addresses === undefined ? filled(second, await profiles.usual()) : second;
}

/**
 * The client options for `access`. A token command runs once up front, so that a login is not subject to a deadline.
 */
export async function clientOptionsOf(access: Access, signal?: AbortSignal): Promise<ClientOptions> {
  const { addresses = [ADDRESS_DEFAULT], serverName, ca, certificate, key, tokenFile, tokenCommand } = access;
  const options = { addresses, serverName, ca, certificate, key };
  // Read for each call, because such files are replaced while a program runs.
  if (tokenFile !== undefined)
    return { ...options, token: async () => savedTextOf(await readFile(tokenFile), tokenFile).trim() };
  if (tokenCommand === undefined) return options;
  const command = new TokenCommand(tokenCommand, signal);
  await command.token(false);
  return { ...options, token: (isRefused) => command.token(isRefused) };
}

/** The options of `SafefileClient.fromEnvironment`, completed. */
export async function completed({ env, signal, ...given }: EnvironmentOptions): Promise<ClientOptions> {
  const access = await accessOf(given, env);
  const needed = given.token === undefined ? access : { ...access, tokenFile: undefined, tokenCommand: undefined };
  return { ...given, address: undefined, ...(await clientOptionsOf(needed, signal)) };
}

/** Fills the gaps of `upper` from `lower`. Certificate and key come from the same source, as do the token settings. */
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
