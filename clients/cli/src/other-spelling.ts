/**
 * Suggests another Unicode form for a path that was not found. The command sends typed paths in NFC. A name that macOS
 * wrote in NFD looks the same, but is a different path.
 */

import { SafefileError } from "@safefile/client";
import { spelled } from "#services/model/paths/spelling.js";
import type { CommandContext } from "./command-context.js";
import { CliError, failureOf } from "./failure.js";
import { ServedVolume } from "./host-volume.js";
import { shellWord } from "./names.js";

/** The time limit for looking up the NFD variants. It is short, because the lookups delay the error message. */
const PROBE_MS_MAX = 2_000;
const READS_MAX = 4;

/** If a path was not found but its NFD variant is known, returns the error with that variant as advice. */
export async function withOtherSpelling(error: unknown, context: CommandContext): Promise<CliError | undefined> {
  if (!(error instanceof SafefileError) || !["PATH_NOT_FOUND", "BACKUP_VERSION"].includes(error.reason ?? ""))
    return undefined;
  const { client } = context;
  const signal = AbortSignal.any([context.signal, AbortSignal.timeout(PROBE_MS_MAX)]);
  for (const path of decomposed(error.metadata.path ?? "").slice(0, READS_MAX)) {
    const hasRevisions = async () => !(await client.revisions(path, { pageSize: 1, signal }).next()).done;
    const isKnown = await client.stat(path, { signal }).then(Boolean, () => hasRevisions().catch(() => false));
    if (!isKnown) continue;
    const failure = failureOf(error, context.address);
    const advice = adviceOf(path);
    return new CliError(failure.message, failure.exitCode, { cause: error, failure: { ...failure, advice } });
  }
  return undefined;
}

/** Throws if a new file at `path` would look the same as one that exists. */
export async function refuseTwin(context: CommandContext, path: string): Promise<void> {
  const volume = new ServedVolume(context);
  for (const other of decomposed(path).slice(0, READS_MAX))
    if ((await volume.has(other)) && !(await volume.has(path)))
      throw new CliError(`${path} was not made. ${adviceOf(other)}`);
}

const adviceOf = (path: string): string =>
  `There is one that looks the same, with decomposed letters. Its path is ${shellWord(path)}`;

/**
 * Returns the variants of `path` to look up. Each keeps the first components as they are and has the rest in NFD, as if
 * a Mac had created the tree from that component down.
 */
function decomposed(path: string): string[] {
  const names = path.split("/");
  const inNfd = names.map((name) => (name === name.normalize("NFD") ? name : spelled(name.normalize("NFD"))));
  return names.flatMap((name, at) => (name === inNfd[at] ? [] : [...names.slice(0, at), ...inNfd.slice(at)].join("/")));
}
