import { constants } from "node:os";
import type { HeldLock } from "@safefile/client";
import type { CommandContext } from "./command-context.js";
import { Interrupted } from "./interruption.js";
import { type LockScope, scopeText } from "./lock-scope.js";
import { ProcessGroup } from "./process-group.js";

/**
 * The time between SIGTERM and SIGKILL after the lock is lost. It is short, because another client may already hold the
 * lock.
 */
const LOST_MS_MAX = 2_000;

/**
 * Runs a shell command under a lock, and returns its exit code once the command and all its child processes have ended.
 * A signal to this process is forwarded to them, and the lock stays held until they have ended.
 */
export async function runUnder(
  held: HeldLock,
  outer: LockScope,
  command: string,
  { address, output, signal }: CommandContext,
): Promise<number> {
  signal.throwIfAborted();
  held.throwIfLost();
  const env = {
    ...process.env,
    SAFEFILE_LOCK_ID: held.lockId,
    SAFEFILE_FENCING_TOKEN: String(held.fencingToken),
    SAFEFILE_LOCK_SCOPE: scopeText(address, { ...outer, lockIds: [held.lockId, ...outer.lockIds] }),
  };
  const group = new ProcessGroup({ shell: ["/bin/sh"], script: command }, env, `SAFEFILE_LOCK_ID=${held.lockId}`);
  let killing: NodeJS.Timeout | undefined;
  let received: NodeJS.Signals | undefined;
  const onLost = (): void => {
    group.signal("SIGTERM");
    killing = setInterval(() => group.signal("SIGKILL"), LOST_MS_MAX);
  };
  const onInterrupt = (): void => {
    const { reason } = signal;
    if (reason instanceof Interrupted) reason.isPatient = true;
    received = reason instanceof Interrupted ? reason.signalName : "SIGINT";
    // A shell's background jobs (&) ignore SIGINT and SIGQUIT, so send SIGTERM instead.
    group.signal(received === "SIGINT" || received === "SIGQUIT" ? "SIGTERM" : received);
    output.note("safefile: the lock is held until the command has ended");
  };
  held.signal.addEventListener("abort", onLost, { once: true });
  signal.addEventListener("abort", onInterrupt, { once: true });
  try {
    const code = await group.ended();
    // The shell may have exited with 0 while its background jobs were still running. If a signal then ended those jobs,
    // the work is incomplete, so return 128 plus the signal's number instead of 0.
    return code === 0 && received ? 128 + constants.signals[received] : code;
  } finally {
    clearInterval(killing);
    held.signal.removeEventListener("abort", onLost);
    signal.removeEventListener("abort", onInterrupt);
  }
}
