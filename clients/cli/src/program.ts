import { Command, CommanderError } from "commander";
import { addAccessOptions } from "./access.js";
import { addAdministration } from "./commands/administration.js";
import { addAgents } from "./commands/agents.js";
import { addArchives } from "./commands/archives.js";
import { addChanges } from "./commands/changes.js";
import { addHistory } from "./commands/history.js";
import { addLocks } from "./commands/locks.js";
import { addReads } from "./commands/reads.js";
import { addRestores } from "./commands/restores.js";
import { addSetup } from "./commands/setup.js";
import { addVerify } from "./commands/verify.js";
import { complete } from "./completion/complete.js";
import { COMPLETE } from "./completion/scripts.js";
import { EXIT, EXIT_HELP, type Failure, failureOf, linesOf } from "./failure.js";
import { Invocation, type Surroundings } from "./invocation.js";
import { VERSION } from "./version.js";
import { parseTimeout } from "./when.js";

const HELP_ADVICE = "safefile --help lists the commands";

/** Runs one command line and returns its exit code. */
export async function runCommand(args: readonly string[], around: Surroundings): Promise<number> {
  // The parser may give up before it has reached --json.
  const isUsageJson = args.find((word) => word === "--json" || word === "--") === "--json";
  const { command, invocation } = programOf(around, isUsageJson);
  const printJson = (failure: Failure) => around.stderr.write(`${JSON.stringify({ error: failure })}\n`);
  try {
    if (args[0] === COMPLETE) await complete(command, invocation, args.slice(1));
    else await command.parseAsync([...args], { from: "user" });
    return invocation.exitCode;
  } catch (error) {
    if (error instanceof CommanderError) {
      if (error.exitCode === 0) return EXIT.ok;
      if (isUsageJson) printJson(usageFailure(error));
      return EXIT.usage;
    }
    const failure = failureOf(error, invocation.address);
    if (invocation.options.json) printJson(failure);
    else for (const line of linesOf(failure)) around.stderr.write(`${line}\n`);
    return failure.exitCode;
  }
}

/** Builds the command line. `make docs` makes docs/cli.md from it. With `isUsageJson` it prints no usage errors itself. */
export function programOf(around: Surroundings, isUsageJson = false) {
  const command = addAccessOptions(new Command("safefile").version(VERSION))
    .description("Safe file changes on a shared volume: validated, locked, backed up, verified, published at once.")
    .option("--volume <name>", "the volume, when a replica serves several")
    .option(
      "--timeout <duration>",
      "how long to wait for each answer (30s) and for a stalled transfer (60s), as 500ms, 5s, 2m; watches go on",
      parseTimeout,
    )
    .option("--json", "print JSON: one document, or one object per line for lists and progress; errors, too")
    .option("--progress", "show progress even when stderr is no terminal")
    .option("--no-progress", "show no progress")
    .addHelpText("after", EXIT_HELP)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => void around.stdout.write(text),
      writeErr: (text) => {
        if (!isUsageJson) around.stderr.write(text);
      },
    })
    .showHelpAfterError(`(${HELP_ADVICE})`);
  // Because of --no-progress, commander would set `progress` to true. Undefined means: only on a terminal.
  command.setOptionValueWithSource("progress", undefined, "default");

  const invocation = new Invocation(command, around);
  for (const add of [
    addChanges,
    addReads,
    addHistory,
    addRestores,
    addArchives,
    addLocks,
    addAgents,
    addVerify,
    addAdministration,
    addSetup,
  ])
    add(command, invocation);
  return { command, invocation };
}

function usageFailure({ code, message }: CommanderError): Failure {
  // Without a command, commander shows the help in place of a message.
  const problem = code === "commander.help" ? "missing command" : message.replace(/^error: /, "");
  return { message: problem, exitCode: EXIT.usage, advice: `${HELP_ADVICE}.` };
}
