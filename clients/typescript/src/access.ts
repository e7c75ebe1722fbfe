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
  /** One address, or several as a list or with commas between. */
  readonly address?: string | readonly string[] | undefined;
  /** The name of a profile. */
  readonly profile?: string | undefined;
}

/** The options of `SafefileClient.fromEnvironment`. Each takes precedence over environment variables and profiles. */
export interface EnvironmentOptions extends ClientOptions, Pick<GivenAccess, "profile" | "tokenFile"> {
  /** The variables. Default: those of the process. */
  readonly env?: Environment;
  /** Aborting it stops the profile's `tokenCommand`, also in the later runs that renew the token. */
  readonly signal?: AbortSignal;
}

/**
 * Resolves the address and the credentials from three sources, in this order of precedence. First come the explicit
 * settings, with the profile that they name. Second come the environment variables, with SAFEFILE_PROFILE. Last comes
 * the default profile.
 *
 * Once a source supplies the address, later sources are ignored. So their credentials never go to an address that they
 * were not meant for.
 */
export async function accessOf(given: GivenAccess, env: Environment = process.env): Promise<Access> {
  const profiles = new Profiles(env);
  if (given.address !== undefined && given.addresses !== undefined)
    throw new ProfileError("Give `address` or `addresses`, not both.");
  const own = { ...given, addresses: given.address === undefined ? given.addresses : addressesIn(given.address) };
  const first = filled(own, given.profile === undefined ? {} : await profiles.named(given.profile));
  if (first.addresses !== undefined) return first;
  // Reject an empty variable. Treating it as unset could send the calls to another replica, or under another identity.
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
 * The client options for `access`. A token command is run once here, so that an interactive login does not count
 * against the deadline of the first call.
 */
export async function clientOptionsOf(access: Access, signal?: AbortSignal): Promise<ClientOptions> {
  const { addresses = [ADDRESS_DEFAULT], serverName, ca, certificate, key, tokenFile, tokenCommand } = access;
  const options = { addresses, serverName, ca, certificate, key };
  // The token file is read for each call, because it may be rotated while the program runs.
  if (tokenFile !== undefined)
    return { ...options, token: async () => savedTextOf(await readFile(tokenFile), tokenFile).trim() };
  if (tokenCommand === undefined) return options;
  const command = new TokenCommand(tokenCommand, signal);
  await command.token(false);
  return { ...options, token: (isRefused) => command.token(isRefused) };
}

/** Fills in the options of `SafefileClient.fromEnvironment` from the environment variables and the profiles. */
export async function completed({ env, signal, ...given }: EnvironmentOptions): Promise<ClientOptions> {
  const access = await accessOf(given, env);
  const needed = given.token === undefined ? access : { ...access, tokenFile: undefined, tokenCommand: undefined };
  return { ...given, address: undefined, ...(await clientOptionsOf(needed, signal)) };
}

/**
 * Merges two sources of settings, where `upper` takes precedence. Certificate and key are taken as a pair from one
 * source, so that they match. Likewise, a token file or command in `upper` overrides both in `lower`.
 */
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

const addressesIn = (given: string | readonly string[]): readonly string[] =>
  typeof given === "string" && !SCHEME.test(given) ? given.split(",") : [given].flat();
