/** The server, with a line in its log for each time that its event loop was held. SIGUSR2 writes a line, too. */
import { writeSync } from "node:fs";

const NOTED_MS = 10;

/** Of the main thread. Unlike the clock, it does not count what other processes do. */
function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

let lastMs = cpuMs();
function look(): void {
  const heldMs = cpuMs() - lastMs;
  if (heldMs > NOTED_MS) writeSync(2, `held ${Math.round(heldMs)} ms\n`);
  lastMs = cpuMs();
}
setInterval(look, 1).unref();
process.on("SIGUSR2", () => {
  look();
  writeSync(2, "held so far\n");
});
await import("../../services/main.js");
