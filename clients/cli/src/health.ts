import { setTimeout as sleep } from "node:timers/promises";
import { checkHealth, IncidentKind, Outcome, SafefileError } from "@safefile/client";
import type { CommandContext } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";

const WAIT_MS = 30_000;
const POLL_MS = 200;
const NO_CHANGES =
  " reads, but takes no changes: Redis is away, or it or the volume is full. `safefile report` shows which.";
const STORE_UNREAD = ", but cannot read its store. `safefile incidents --unresolved` says why.";
const ROOT_BEHIND = ", but its history root is full or lacks the newest changes. `safefile report` shows its space.";

/** `health` */
export async function health(context: CommandContext, { wait = false }: { readonly wait?: boolean }): Promise<void> {
  const { address, output, signal, timeoutMs = WAIT_MS } = context;
  const endMs = performance.now() + timeoutMs;
  let problem = await problemOf(context, timeoutMs);
  // Stop polling shortly before the deadline, so that the last call has time for an answer. The error then names the
  // real cause instead of a timeout.
  while (wait && problem !== undefined && endMs - performance.now() > 2 * POLL_MS) {
    await sleep(POLL_MS, undefined, { signal });
    problem = await problemOf(context, endMs - performance.now());
  }
  if (problem !== undefined) throw problem;
  const unpublished = await unpublishedAt(context, timeoutMs);
  const ask = async (fact: "takesChanges" | "storeReads" | "historyKeepsUp") => {
    const answer = await checkHealth(context.client, fact, { signal, deadlineMs: timeoutMs }).catch(refusalIn);
    return answer instanceof SafefileError ? undefined : answer;
  };
  const facts = {
    address,
    status: "serving",
    takesChanges: await ask("takesChanges"),
    storeReads: await ask("storeReads"),
    ...((await ask("historyKeepsUp")) === false && { historyRootBehind: true }),
  };
  // With several addresses, only the replica that the client chose was asked, so the message says "One of".
  const who = address.includes(", ") ? `One of ${address}` : address;
  const behind = facts.historyRootBehind ? ROOT_BEHIND : "";
  const limit = facts.storeReads === false ? STORE_UNREAD : facts.takesChanges === false ? NO_CHANGES : behind;
  if (!unpublished) return await output.result(facts, `${who} is serving${limit}`);
  // `unpublished` is about changes that are committed but cannot be applied to the live files. Report them, but keep
  // the exit code 0. The replica still serves all other paths, so a health probe must not take it out of service.
  if (unpublished instanceof SafefileError)
    return await output.result(
      { ...facts, unpublishedError: unpublished.message },
      `${who} is serving, but did not tell whether all committed changes are published. Ask again.`,
      unpublished.message,
    );
  const lines = unpublished.map(({ message }) => message);
  await output.result(
    { ...facts, unpublished },
    `${who} is serving, but a committed change cannot be published:`,
    ...(lines.length > 0
      ? lines
      : ["`safefile incidents --unresolved` shows an administrator where, and what ends that."]),
  );
}

/**
 * Asks whether any change is committed but cannot be applied ("published") to the live files. Returns undefined if
 * there is no such change, and the error if the question fails. Otherwise returns the changes that the open incidents
 * name. That list is empty if the caller may not see those incidents.
 */
async function unpublishedAt({ client, signal }: CommandContext, deadlineMs: number) {
  const options = { signal, deadlineMs };
  const answer = await checkHealth(client, "published", options).catch(refusalIn);
  if (answer instanceof SafefileError) return answer;
  if (answer !== false) return undefined;
  // Deduplicate by operation id, because each replica records its own incident for the same change.
  const found = new Map<string, { path: string; operationId: string; message: string }>();
  try {
    for await (const { kind, outcome, path, operationId, message } of client.incidents({
      unresolvedOnly: true,
      ...options,
    }))
      if (kind === IncidentKind.VOLUME && outcome === Outcome.COMMITTED && !found.has(operationId))
        found.set(operationId, { path, operationId, message });
  } catch (error) {
    refusalIn(error);
  }
  return [...found.values()];
}

function refusalIn(error: unknown): SafefileError {
  if (!(error instanceof SafefileError) || error.status === "CANCELLED") throw error;
  return error;
}

/** Why the replica does not serve; undefined when it does. Throws errors that waiting does not resolve. */
async function problemOf({ client, address, signal }: CommandContext, deadlineMs: number): Promise<Error | undefined> {
  try {
    if (await checkHealth(client, "serving", { signal, deadlineMs })) return undefined;
    const why =
      "it starts, drains, or its volume does not answer, or it has lost a Redis that other replicas reach. Its log says which.";
    return new CliError(`${address} is not serving: ${why}`, EXIT.unavailable);
  } catch (error) {
    if (error instanceof SafefileError && ["UNAVAILABLE", "DEADLINE_EXCEEDED"].includes(error.status)) return error;
    throw error;
  }
}
