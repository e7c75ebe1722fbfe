/** The tools that change files. None of them replaces text that the agent has not seen. */
import { setTimeout as sleep } from "node:timers/promises";
import { isReason, RestoreAction } from "@safefile/client";
import { z } from "zod";
import { filePath } from "../command-context.js";
import { CliError } from "../failure.js";
import { undoLast } from "../undo/undo.js";
import { adviceFor, checkNewPath } from "./host-path.js";
import { fittedTo } from "./line-ends.js";
import { editsOf } from "./replacements.js";
import { serviceEtag } from "./seen.js";
import { readText, TEXT_BYTES_MAX, tooLarge } from "./text-file.js";
import { type AgentContext, defaulted, optional, PATH, TEXT, tool } from "./tool.js";

/** An attempt of a patch fails only when another change of the file succeeds. */
const ATTEMPTS_MAX = 20;
const BACKOFF_MS = 20;
const EDITS_MAX = 100;
/** An empty etag is refused: taken as left out, it would drop the guard of a patch. */
const ETAG = optional(z.string().min(1));

export const write = tool({
  description:
    "Create a text file with its parent directories, or replace all of its content. To replace a file, read all of it " +
    "first and give its etag: the write fails if the file has changed since.",
  input: z.strictObject({
    path: PATH,
    text: TEXT.describe("The whole content"),
    etag: ETAG.describe("From read, or from your last write. Leave it out only to create a new file"),
    exact: defaulted(z.boolean(), false).describe(
      "Store the text exactly. Otherwise a file that is replaced keeps its line ends and byte-order mark",
    ),
  }),
  async run(context, { path: typed, text, etag, exact }) {
    const { client, labels, seen, signal } = context;
    const path = filePath(typed);
    if (etag === undefined) await checkNewPath(context, typed, path);
    else seen.checkWhole(path, etag);
    const old = etag === undefined || exact ? undefined : await textIfReadable(context, path);
    const stored = old === undefined ? text : fittedTo(old, text);
    const bytes = Buffer.from(stored);
    if (bytes.length > TEXT_BYTES_MAX) throw tooLarge("The text");
    const condition = etag === undefined ? { ifRevision: 0 } : { etag: serviceEtag(etag) };
    const { file } = await client.write(path, bytes, { ...condition, labels, signal });
    const note = stored === text ? undefined : "The file has kept its line ends and byte-order mark.";
    return { path, revision: Number(file?.revision), etag: file && seen.whole(path, file.etag), note };
  },
});

/** An agent may replace what it wrote before without the right to read it. The write itself reports a file that is gone. */
async function textIfReadable(context: AgentContext, path: string): Promise<string | undefined> {
  try {
    return (await readText(context, path)).text;
  } catch (error) {
    if (error instanceof CliError || isReason(error, "PERMISSION_DENIED") || isReason(error, "PATH_NOT_FOUND"))
      return undefined;
    throw error;
  }
}

export const patch = tool({
  description:
    "Replace pieces of a text file: all of them or none. Each oldText must occur exactly once in the file as it is " +
    "before the edits. What others have changed elsewhere in the file is kept.",
  input: z.strictObject({
    path: PATH,
    edits: z
      .array(z.strictObject({ oldText: TEXT.min(1), newText: TEXT }))
      .min(1)
      .max(EDITS_MAX),
    etag: ETAG.describe("From read. With it, the patch fails if anything in the file has changed since"),
  }),
  async run(context, { path: typed, edits, etag }) {
    const { client, labels, seen, signal } = context;
    const path = filePath(typed);
    for (let attempt = 1; ; attempt++) {
      const live = await readText(context, path);
      const options = { etag: etag === undefined ? live.etag : serviceEtag(etag), labels, signal };
      try {
        const { file } = await client.patch(path, editsOf(live.text, edits), options);
        // An agent that gave no etag does not know the whole content, so it gets none with which to replace it.
        return { path, revision: Number(file?.revision), etag: etag && file && seen.patched(path, etag, file.etag) };
      } catch (error) {
        if (!isReason(error, "PRECONDITION_FAILED") || etag !== undefined || attempt === ATTEMPTS_MAX) throw error;
        await sleep(Math.random() * attempt * BACKOFF_MS, undefined, { signal });
      }
    }
  },
});

export const undo = tool({
  description:
    "Take back your last change of a file; call it again for the one before. A file that you created is deleted. " +
    "It fails if somebody else has changed the file since.",
  input: z.strictObject({ path: PATH }),
  async run(context, { path: typed }) {
    const path = filePath(typed);
    const item = await undoLast(context, path, context.labels);
    if (item?.action === RestoreAction.DELETED) return { path, deleted: true };
    if (item?.action === RestoreAction.RESTORED) return { path, restoredRevision: Number(item.sourceRevision) };
    const why = item?.note ? `${item.note}. Use diff and patch to remove only your part` : "it has no change of yours";
    const advice = item ? undefined : adviceFor(typed);
    throw new CliError(`${path} stays as it is: ${why}.${advice ? ` ${advice}` : ""}`);
  },
});
