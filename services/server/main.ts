/** Runs the command `safefile-server`. */
import { outliveHangup } from "../model/stop-signals.js";
import { program } from "./program.js";
import { stopWith } from "./start-error.js";

outliveHangup();
await program.parseAsync().catch((error: unknown) => stopWith(error));
