/** The program of the command. `make build` bundles it, and `safefile.cts` starts the bundle. */
import { setMaxListeners } from "node:events";
import { EXIT } from "./failure.js";
import { runCommand } from "./program.js";

const INTERRUPTED = 130;

const interrupt = new AbortController();
// Each call under way listens to it. Node 20 warns of more than ten listeners.
setMaxListeners(0, interrupt.signal);
process.once("SIGINT", () => {
  interrupt.abort(new Error("interrupted"));
  // A second Ctrl-C ends the process at once.
  process.once("SIGINT", () => process.exit(INTERRUPTED));
});
// `safefile ls | head` closes stdout early, which is no failure.
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  if (error.code === "EPIPE") process.exit(0);
  throw error;
});

// A command that never comes to its end must not look like a success.
process.exitCode = EXIT.failed;
void runCommand(process.argv.slice(2), {
  stdout: process.stdout,
  stderr: process.stderr,
  env: process.env,
  signal: interrupt.signal,
  now: () => new Date(),
}).then((code) => {
  process.exitCode = code;
});
