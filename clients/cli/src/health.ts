import { setTimeout as sleep } from "node:timers/promises";
import { SafefileError } from "@safefile/client";
import type { CommandContext } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { healthCheck, SERVING } from "./health-check.js";

const WAIT_MS = 30_000;
const POLL_MS = 200;

/** `health` */
export async function health(context: CommandContext, { wait = false }: { readonly wait?: boolean }): Promise<void> {
  const { address, output, signal, timeoutMs = WAIT_MS } = context;
  const endMs = performance.now() + timeoutMs;
  let problem = await problemOf(context, timeoutMs);
  // The last call gets time for an answer, so that the message names the cause and not the deadline.
  while (wait && problem !== undefined && endMs - performance.now() > 2 * POLL_MS) {
    await sleep(POLL_MS, undefined, { signal });
    problem = await problemOf(context, endMs - performance.now());
  }
  if (problem !== undefined) throw problem;
  await output.result({ address, status: "serving" }, `${address} is serving`);
}

/** Why the replica does not serve; undefined when it does. Throws errors that waiting does not cure. */
async function problemOf({ client, address, signal }: CommandContext, deadlineMs: number): Promise<Error | undefined> {
  try {
    const { status } = await client.call(healthCheck(), {}, { signal, deadlineMs });
    if (status === SERVING) return undefined;
    const why = "it starts, drains, or its volume does not answer. Its log says which.";
    return new CliError(`${address} is not serving: ${why}`, EXIT.unavailable);
  } catch (error) {
    if (error instanceof SafefileError && ["UNAVAILABLE", "DEADLINE_EXCEEDED"].includes(error.status)) return error;
    throw error;
  }
}
