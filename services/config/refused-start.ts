/** Decides whether a supervisor should try a refused start again. */

import { setTimeout as sleep } from "node:timers/promises";
import { errnoName } from "../errors/errno.js";
import { EXIT_CONFIG, EXIT_UNAVAILABLE } from "../model/exit-codes.js";

/** The errors of system calls that tell of a shortage, an outage or a network that is not up yet. */
const PASSING_CODES = new Set([
  ...["EAGAIN", "EMFILE", "ENFILE", "ENOMEM", "ENOBUFS", "ENOSPC", "EDQUOT"],
  ...["EIO", "ESTALE", "ETIMEDOUT", "ENOTCONN", "EHOSTDOWN", "EHOSTUNREACH"],
  ...["EADDRINUSE", "EADDRNOTAVAIL", "EAI_AGAIN", "ENOTFOUND"],
]);
/** By default, systemd gives up on a unit for good after five starts within 10 s. */
const RESTART_PAUSE_MS = 5_000;

/** Marks a refusal as one that may pass by itself, where no error code among its causes shows that. */
export const passing = <Refusal extends Error>(error: Refusal): Refusal => Object.assign(error, { mayPass: true });

function mayPass(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  return (
    "mayPass" in error || ("code" in error && PASSING_CODES.has(errnoName(String(error.code)))) || mayPass(error.cause)
  );
}

/** The exit code for a refused start. The units of systemd never start a replica again after EXIT_CONFIG. */
export const exitCodeOf = (refusal: unknown): number => (mayPass(refusal) ? EXIT_UNAVAILABLE : EXIT_CONFIG);

/** Under systemd, which sets INVOCATION_ID, delays an exit that asks for another start, so that those never run out. */
export async function pauseBeforeExit(code: number): Promise<void> {
  if (code === EXIT_UNAVAILABLE && process.env.INVOCATION_ID) await sleep(RESTART_PAUSE_MS);
}
