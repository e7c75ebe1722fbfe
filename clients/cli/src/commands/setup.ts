import { Argument, type Command } from "commander";
import { COMPLETION_HELP, SCRIPTS, type Shell } from "../completion/scripts.js";
import { doctor } from "../doctor/doctor.js";
import { EXIT } from "../failure.js";
import { health } from "../health.js";
import type { Invocation } from "../invocation.js";
import type { PolicyFlags } from "../policy.js";
import { version } from "../version.js";
import { repeated } from "./options.js";

/** Adds the commands that set up and check an installation. */
export function addSetup(program: Command, invocation: Invocation): void {
  const { connected } = invocation;
  program
    .command("health")
    .description("ask whether a replica serves: exit code 0 if it does, 5 if not")
    .option("--wait", "ask again until it serves, for at most --timeout")
    .action(connected(health));
  program
    .command("version")
    .description("show the versions of this command and of the replica")
    .option("--client", "only that of this command; needs no server")
    .action((flags) => version(invocation, flags));
  program
    .command("doctor <dir>")
    .description("test whether a directory can be a volume; needs no server, leaves nothing behind")
    .action(async (dir: string) => {
      const sound = await doctor(dir, invocation.output);
      invocation.exitCode = sound ? EXIT.ok : EXIT.failed;
    });
  program
    .command("policy")
    .addArgument(new Argument("<action>").choices(["check"]))
    .argument("<file>")
    .description("check a policy file, and show who may do what, and by which rule; needs no server")
    .option("--identity <name>", "only what this caller may do, such as cn:alice")
    .option("--group <name>", "only what a caller in this group may do; may be repeated", repeated)
    .option("--path <path>", "only at this path of the volume")
    .action(async (_check: string, file: string, flags: PolicyFlags) => {
      // Loaded lazily, because the module's regular expressions for names are slow to build.
      const { policy } = await import("../policy.js");
      await policy(file, invocation.options.volume, flags, invocation.output);
    });
  program
    .command("completion")
    .addArgument(new Argument("<shell>").choices(Object.keys(SCRIPTS)))
    .description("print the script with which bash, zsh or fish completes commands, options and paths of the volume")
    .addHelpText("after", COMPLETION_HELP)
    .action((shell: Shell) => invocation.output.bytes(Buffer.from(SCRIPTS[shell])));
}
