import { Command, CommanderError } from "commander";
import { addAccessOptions } from "./access.js";
import { addAdministration } from "./commands/administration.js";
import { addAgents } from "./commands/agents.js";
import { addArchives } from "./commands/archives.js";
import { addCapture } from "./commands/capture.js";
import { addChanges } from "./commands/changes.js";
import { checkCommandLine } from "./commands/command-line.js";
import { addHelp, adviceFor } from "./commands/help.js";
import { addHistory } from "./commands/history.js";
import { addJobs } from "./commands/jobs.js";
import { addLocks } from "./commands/locks.js";
import { addMirror } from "./commands/mirror.js";
import { addMount } from "./commands/mount.js";
import { addReads } from "./commands/reads.js";
import { addRestores } from "./commands/restores.js";
import { addSetup } from "./commands/setup.js";
import { addSnapshots } from "./commands/snapshots.js";
import { addTokens } from "./commands/tokens.js";
import { addTrees } from "./commands/trees.js";
import { addVerify } from "./commands/verify.js";
import { complete } from "./completion/complete.js";
import { COMPLETE } from "./completion/scripts.js";
import { EXIT, type Failure, failureOf } from "./failure.js";
import { Invocation, type Surroundings } from "./invocation.js";
import { shownLine } from "./names.js";
import { Output } from "./output.js";
import { ReaderGone } from "./stdout.js";
import { VERSION } from "./version.js";
import { parseTimeout } from "./when.js";

const HELP_ADVICE = "safefile --help lists the commands";
/** Matches an error message of commander, without the "Did you mean" line and the final line break that it adds. */
const USAGE_MESSAGE = /^.*?(?=(?:\n\(Did you mean [\w ,-]+\?\))?\n$)/s;

/** Runs one command line and returns its exit code. */
export async function runCommand(args: readonly string[], around: Surroundings): Promise<number> {
  // Look for --json by hand, because commander may report a usage error before it has parsed that option.
  const isUsageJson = args.find((word) => word === "--json" || word === "--") === "--json";
  const { command, invocation } = programOf(around, isUsageJson);
  const advice = adviceFor(args[0] ?? "");
  if (advice) command.showSuggestionAfterError(false).showHelpAfterError(`(${advice})`);
  checkCommandLine(command, args, (line) => invocation.output.note(line));
  try {
    if (args[0] === COMPLETE) await complete(command, invocation, args.slice(1));
    else await command.parseAsync([...args], { from: "user" }).catch(unlessHelp);
    await invocation.stdout.check();
    return invocation.exitCode;
  } catch (error) {
    if (error instanceof ReaderGone) return EXIT.ok;
    if (error instanceof CommanderError) {
      if (isUsageJson) new Output(around, true).failure(usageFailure(error));
      return EXIT.usage;
    }
    const failure = failureOf(error, invocation.address);
    invocation.output.failure(failure);
    return failure.exitCode;
  }
}

/**
 * Rethrows `error`, unless it is the exception with exit code 0 that commander throws after printing the help or the
 * version.
 */
function unlessHelp(error: unknown): void {
  if (!(error instanceof CommanderError && error.exitCode === 0)) throw error;
}

/**
 * Builds the commander program with all commands; `make docs` also generates docs/cli.md from it. With `isUsageJson`,
 * commander prints no usage errors, so that the caller can print them as JSON.
 */
export function programOf(around: Surroundings, isUsageJson = false) {
  const command = addAccessOptions(new Command("safefile").version(VERSION))
    .description("Changes the files of a shared volume safely, keeps their history, and brings them back.")
    .option("--volume <name>", "fail unless the replica serves the volume of this name")
    .option(
      "--timeout <duration>",
      "how long to wait for each answer (30s) and for a stalled transfer (60s), as 500ms, 5s, 2min; watches go on",
      parseTimeout,
    )
    .option("--json", "print JSON: one document, or one object per line for lists and progress; errors, too")
    .option("--progress", "show progress even when stderr is no terminal")
    .option("--no-progress", "show no progress")
    .exitOverride()
    .configureOutput({
      writeOut: (text) => void invocation.stdout.write(text),
      writeErr: (text) => {
        if (!isUsageJson) around.stderr.write(text);
      },
      // Escape the message, because it quotes user input.
      outputError: (text, write) => write(text.replace(USAGE_MESSAGE, shownLine)),
    })
    .showHelpAfterError(`(${HELP_ADVICE})`);
  // Declaring --no-progress makes commander default `progress` to true. Reset it to undefined, which means that
  // progress is shown only on a terminal.
  command.setOptionValueWithSource("progress", undefined, "default");

  const invocation: Invocation = new Invocation(command, around);
  for (const add of [
    addChanges,
    addTrees,
    addReads,
    addCapture,
    addHistory,
    addSnapshots,
    addMount,
    addRestores,
    addJobs,
    addArchives,
    addLocks,
    addAgents,
    addVerify,
    addMirror,
    addAdministration,
    addSetup,
    addTokens,
  ])
    add(command, invocation);
  for (const each of command.commands) each.showHelpAfterError(`(${usageAdviceOf(each.name())})`);
  addHelp(command);
  return { command, invocation };
}

const usageAdviceOf = (name: string): string =>
  `for its options, run safefile help ${name}${name === "rollback" ? "; a deployed site goes back by safefile releases --back" : ""}`;

function usageFailure({ code, message }: CommanderError): Failure {
  // Without a command, commander shows the help in place of a message.
  const problem = code === "commander.help" ? "missing command" : message.replace(/^error: /, "");
  return { message: problem, exitCode: EXIT.usage, advice: `${HELP_ADVICE}.` };
}
