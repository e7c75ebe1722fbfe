import { type Command, Option } from "commander";
import { CliError, EXIT } from "../failure.js";
import type { Invocation } from "../invocation.js";
import type { CreateFlags, RevokeFlags, TokenFlags } from "../tokens/tokens.js";
import { parseEnd } from "../when.js";
import { repeated } from "./options.js";

/**
 * The default of --identity-file, the file that lists the hashes of all valid tokens.
 * `safefile-server init /etc/safefile` creates it at this path.
 */
const IDENTITY_FILE = "/etc/safefile/identities.yaml";
/**
 * Global options that `token` rejects. A user who gives them expects `token` to call a replica or to write the token
 * file, but `token` only edits the local identity file.
 */
const WITHOUT_EFFECT = ["--address", "--profile", "--token-file"];

/** Adds `token` and its commands. */
export function addTokens(program: Command, invocation: Invocation): void {
  // The module is loaded lazily, because it builds the schema of the identity file, which would slow every command.
  const tokens = () => import("../tokens/tokens.js");
  const token = program
    .command("token")
    .description("create, list and revoke the tokens in an identity file on this machine; needs no server")
    .hook("preAction", () => {
      const typed = (flag: string) => program.getOptionValueSource(new Option(flag).attributeName()) === "cli";
      const flag = WITHOUT_EFFECT.find(typed);
      if (flag === undefined) return;
      const instead = "this command edits the local file that --identity-file names";
      throw new CliError(`${flag} has no effect: ${instead}. Nothing was done.`, EXIT.usage);
    });
  const add = (usage: string): Command =>
    token
      .command(usage)
      .addOption(
        new Option("--identity-file <file>", "the identityFile of the replicas")
          .env("SAFEFILE_IDENTITY_FILE")
          .default(IDENTITY_FILE),
      );
  add("create <name>")
    .description("make a token for the identity token:NAME and print it, once; the file gets only its hash")
    .option("--group <name>", "a group that policies name, such as readers or writers; may be repeated", repeated)
    .option("--expires <when>", "when it ends: after 12h or 90d, or at 2030-01-31 (UTC); otherwise never", (text) =>
      expiry(text, invocation.around.now()),
    )
    .option("-o, --output <file>", "write it to this new file, which only you can read, and do not print it")
    .option("--another", "the name has a token already: add this one beside it, to replace it without a pause")
    .action(async (name: string, flags: CreateFlags, command: Command) => {
      const mayBeNew = command.getOptionValueSource("identityFile") !== "default";
      await (await tokens()).createToken(invocation, name, flags, mayBeNew);
    });
  add("list")
    .description("list the tokens with their ids, ends and groups")
    .action(async (flags: TokenFlags) => await (await tokens()).listTokens(invocation, flags));
  add("revoke <name>")
    .description("take all tokens of this name out; running replicas refuse them within 10 seconds")
    .option("--id <id>", "only the token with this id, from `token list`")
    .action(async (name: string, flags: RevokeFlags) => await (await tokens()).revokeToken(invocation, name, flags));
}

/**
 * Converts the value of `--expires` to the form that the identity file stores. A bare date stays as it is, and means
 * midnight UTC. Any other value becomes a UTC timestamp.
 */
function expiry(text: string, now: Date): string {
  const isDay = /^\d{4}-\d\d-\d\d$/.test(text);
  const end = parseEnd(isDay ? `${text}T00:00Z` : text, now);
  return isDay ? text : end.toISOString().replace(/\.\d+Z$/, "Z");
}
