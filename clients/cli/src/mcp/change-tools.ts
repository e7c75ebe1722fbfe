/** The tools that change contents. None of them replaces text that the agent has not seen. */

import { setTimeout as sleep } from "node:timers/promises";
import { isReason, type SafefileError } from "@safefile/client";
import { z } from "zod";
import { filePath } from "../command-context.js";
import { CliError } from "../failure.js";
import { refuseTwin } from "../other-spelling.js";
import { checkNewPath } from "./host-path.js";
import { fittedTo } from "./line-ends.js";
import { editsOf } from "./replacements.js";
import { serviceEtag } from "./seen.js";
import { readText, TEXT_BYTES_MAX, tooLarge } from "./text-file.js";
import { type AgentContext, defaulted, ETAG, optional, PATH, TEXT, tool } from "./tool.js";

/**
 * The maximum number of attempts of a patch. An attempt is repeated only when another writer has changed the file
 * between the read and the patch.
 */
const ATTEMPTS_MAX = 20;
const BACKOFF_MS = 20;
const EDITS_MAX = 100;

export const WRITE = z.strictObject({
  path: PATH,
  text: TEXT.describe("The whole content"),
  etag: optional(ETAG).describe("From read, or from your last write. Leave it out only to create a new file"),
  exact: defaulted(z.boolean(), false).describe(
    "Store the text exactly. Otherwise a file that is replaced keeps its line ends and byte-order mark",
  ),
});

export const write = tool({
  description:
    "Create a text file with its parent directories, or replace all of its content. To replace a file, read all of it " +
    "first and give its etag: the write fails if the file has changed since.",
  input: WRITE,
  async run(context, input) {
    const { client, labels, seen, signal } = context;
    const { path, data, condition, note } = await plannedWrite(context, input);
    const { file } = await client.write(path, data, { ...condition, labels, signal });
    return { path, revision: Number(file?.revision), etag: file && seen.whole(path, file.etag), note };
  },
});

export async function plannedWrite(context: AgentContext, { path: typed, text, etag, exact }: z.output<typeof WRITE>) {
  const path = filePath(typed);
  if (etag === undefined) {
    await checkNewPath(context, typed, path);
    await refuseTwin(context, path);
  } else context.seen.checkWhole(path, etag);
  const old = etag === undefined || exact ? undefined : await textIfReadable(context, path);
  const stored = old === undefined ? text : fittedTo(old, text);
  const data = Buffer.from(stored);
  if (data.length > TEXT_BYTES_MAX) throw tooLarge("The text");
  const condition = etag === undefined ? { ifRevision: 0 } : { etag: serviceEtag(etag) };
  const note = stored === text ? undefined : "The file has kept its line ends and byte-order mark.";
  return { path, data, condition, note };
}

/**
 * Returns the file's current text, or undefined if it cannot be read. Callers need the text only to keep its line
 * endings or to show a diff, so they go on without it. For example, an agent without read permission may still
 * overwrite a file that it wrote. If the file is missing, the write itself reports that.
 */
export async function textIfReadable(context: AgentContext, path: string): Promise<string | undefined> {
  try {
    return (await readText(context, path)).text;
  } catch (error) {
    if (error instanceof CliError || isReason(error, "PERMISSION_DENIED") || isReason(error, "PATH_NOT_FOUND"))
      return undefined;
    throw error;
  }
}

export const PATCH = z.strictObject({
  path: PATH,
  edits: z
    .array(z.strictObject({ oldText: TEXT.min(1), newText: TEXT }))
    .min(1)
    .max(EDITS_MAX),
  etag: optional(ETAG).describe("From read. With it, the patch fails if anything in the file has changed since"),
});

export const patch = tool({
  description:
    "Replace pieces of a text file: all of them or none. Each oldText must occur exactly once in the file as it is " +
    "before the edits. What others have changed elsewhere in the file is kept.",
  input: PATCH,
  run(context, input) {
    const { client, labels, seen, signal } = context;
    const { etag } = input;
    const attempt = async () => {
      const { path, edits, condition } = await plannedPatch(context, input);
      const { file } = await client.patch(path, edits, { ...condition, labels, signal });
      // An etag lets the agent overwrite the whole file with `write`. So return the new etag only if the agent passed
      // the old one. Otherwise the patched file may contain changes of others that the agent has never read.
      return { path, revision: Number(file?.revision), etag: etag && file && seen.patched(path, etag, file.etag) };
    };
    return repeated(attempt, () => etag === undefined, signal);
  },
});

export async function plannedPatch(context: AgentContext, { path: typed, edits, etag }: z.output<typeof PATCH>) {
  const path = filePath(typed);
  const live = await readText(context, path);
  const condition = { etag: etag === undefined ? live.etag : serviceEtag(etag) };
  return { path, edits: editsOf(live.text, edits), condition, old: live.text };
}

/**
 * Runs `attempt`, and retries it with a random backoff if another writer has changed a file meanwhile
 * (PRECONDITION_FAILED). `mayRepeat` must return false if the agent itself supplied the failed etag, because a retry
 * would fail in the same way.
 */
export async function repeated<T>(
  attempt: () => Promise<T>,
  mayRepeat: (conflict: SafefileError) => boolean,
  signal: AbortSignal,
): Promise<T> {
  for (let attempts = 1; ; attempts++) {
    try {
      return await attempt();
    } catch (error) {
      if (!isReason(error, "PRECONDITION_FAILED") || !mayRepeat(error) || attempts === ATTEMPTS_MAX) throw error;
      await sleep(Math.random() * attempts * BACKOFF_MS, undefined, { signal });
    }
  }
}
