/** Runs the command `safefile-server`. */
import { EXIT_CONFIG } from "../model/exit-codes.js";
import { program } from "./program.js";
import { stopWith } from "./start-error.js";

await program.parseAsync().catch((error: unknown) => stopWith(error, EXIT_CONFIG));
