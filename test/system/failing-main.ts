/** The server, whose journal flushes fail after a SIGUSR2. */
import { failNext } from "../support/fs-faults.js";

process.on("SIGUSR2", () => failNext("fdatasync", /\.safefile\/journal\//));
await import("../../services/main.js");
