/** The entry point of the `safefile` command. `make build` bundles it, and `safefile.cts` starts the bundle. */
import { EXIT } from "./failure.js";
import { Interruption } from "./interruption.js";
import { runCommand } from "./program.js";
import { processStdout } from "./stdout.js";
import { typedWords } from "./typed-words.js";

const interruption = new Interruption();
// Keep working if stderr is closed.
process.stderr.on("error", () => undefined);

// Start with a failure code, which is overwritten when the command finishes. If a promise never settles, Node exits
// once the event loop is empty, and that must not look like success.
process.exitCode = EXIT.failed;
void runCommand(typedWords(), {
  stdout: processStdout(),
  stderr: process.stderr,
  env: process.env,
  signal: interruption.signal,
  now: () => new Date(),
}).then((code) => {
  process.exitCode = code;
  interruption.end();
});
