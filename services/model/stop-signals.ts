import { isatty } from "node:tty";

/** Asked at the start, because a terminal that has hung up no longer answers as one. `nohup` redirects all three. */
const IS_AT_TERMINAL = [0, 1, 2].some((fd) => isatty(fd));

/**
 * Ignores SIGHUP unless it can mean that a terminal was closed. Elsewhere it comes from log rotation or a "reload".
 * `nohup` does not protect the process, since Node resets the signals that its parent has ignored.
 */
export function outliveHangup(): void {
  if (!IS_AT_TERMINAL) process.on("SIGHUP", () => undefined);
}

/**
 * Calls `stop` for each signal that asks for a clean stop, and `hurry` for a second Ctrl-C. No other repeated signal
 * means haste: one that goes to all processes of a service arrives a second time from the parent, which passes it on.
 */
export function onStopSignals(stop: (signal: NodeJS.Signals) => void, hurry: () => void): void {
  let interrupts = 0;
  const signals: NodeJS.Signals[] = IS_AT_TERMINAL ? ["SIGTERM", "SIGINT", "SIGHUP"] : ["SIGTERM", "SIGINT"];
  for (const signal of signals)
    process.on(signal, () => {
      if (signal === "SIGINT" && ++interrupts > 1) hurry();
      stop(signal);
    });
}
