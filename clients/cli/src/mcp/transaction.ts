import { type Edit, type FileInfo, isReason, type TransactionStep } from "@safefile/client";
import { z } from "zod";
import { sizeText } from "#services/model/size-text.js";
import { filePath } from "../command-context.js";
import { CliError } from "../failure.js";
import { PATCH, plannedPatch, plannedWrite, repeated, textIfReadable, WRITE } from "./change-tools.js";
import { GUARDED, guardOf, MOVE, plannedMove } from "./path-tools.js";
import { partOf, rangeOf } from "./text-file.js";
import { type AgentContext, type Answer, defaulted, LIMIT, OFFSET, optional, tool } from "./tool.js";
import { DIFF_MS_MAX, unifiedDiff } from "./unified-diff.js";

/** The maximum number of changes of each kind: patch, write, move and delete. */
const CHANGES_MAX = 100;
/** The service's limit on new content in one transaction. */
const DATA_BYTES_MAX = 1024 * 1024;
/** The total length of a dry run's diffs after which no more are computed, because they are held in memory. */
const DIFFS_LENGTH_MAX = 8 * 1024 * 1024;

const several = <T extends z.ZodType>(schema: T) => optional(z.array(schema).max(CHANGES_MAX));

const INPUT = z.strictObject({
  patch: several(PATCH),
  write: several(WRITE),
  move: several(MOVE),
  delete: several(GUARDED),
  dryRun: defaulted(z.boolean(), false).describe("Check everything, show the diff, and change nothing"),
  offset: OFFSET.describe("With dryRun: the nextOffset of the answer before"),
  limit: LIMIT,
});
type Input = z.output<typeof INPUT>;

interface Planned {
  readonly step: TransactionStep;
  /** Returns the etag to give the agent for the written file, or undefined if the agent does not know its content. */
  readonly etagOf?: (file: FileInfo) => string | undefined;
}

export const transaction = tool({
  description:
    "Change several files at once: all changes are made or none. Each entry has the arguments of the tool of that " +
    "name, and is about the files as they are before. A path may occur only once, and is no directory.",
  input: INPUT,
  async run(context, input) {
    const { patch = [], write = [], move = [], delete: deletes = [] } = input;
    if (patch.length + write.length + move.length + deletes.length === 0)
      throw new CliError("Give at least one change in patch, write, move or delete.");
    // `offset` pages through the diff of a dry run. If the agent forgets `dryRun` on a later page, the call must fail
    // and not commit.
    if (input.offset > 0 && !input.dryRun) throw new CliError("offset goes only with dryRun. Nothing was changed.");
    const unguarded = new Set(patch.flatMap(({ path, etag }) => (etag === undefined ? filePath(path) : [])));
    try {
      return await repeated(
        () => attempt(context, input),
        ({ metadata }) => unguarded.has(metadata.path ?? ""),
        context.signal,
      );
    } catch (error) {
      // Replace the service's messages: they reveal the current etag, which would allow overwriting unread text.
      if (isReason(error, "PRECONDITION_FAILED"))
        throw new CliError(`${error.metadata.path} has changed since you read it. No file was changed; read it again.`);
      if (isReason(error, "ALREADY_EXISTS"))
        throw new CliError(`${error.metadata.path} exists already. No file was changed; read it first.`);
      throw error;
    }
  },
});

async function attempt(context: AgentContext, input: Input): Promise<Answer> {
  const { client, labels, signal } = context;
  const preview = input.dryRun ? new Preview() : undefined;
  const planned = await plan(context, input, preview);
  const steps = planned.map(({ step }) => step);
  checkSteps(steps);
  const { items } = await client.transaction(steps, { labels, signal, validateOnly: input.dryRun });
  if (preview) {
    const { text } = preview;
    return { dryRun: true, changes: steps.length, ...partOf(text, rangeOf(text, input.offset, input.limit)) };
  }
  // Return a single etag, because all files of one transaction get the same etag. `etagOf` prefixes it with "part:" for
  // a file that the agent has not read completely (see seen.ts). Prefer that form if it occurs, so that the etag cannot
  // be used to overwrite unread text.
  const etags = items.flatMap(({ file }, at) => (file && planned[at]?.etagOf?.(file)) ?? []);
  return { committed: true, changes: steps.length, etag: etags.find((each) => each.startsWith("part:")) ?? etags[0] };
}

async function plan(context: AgentContext, input: Input, preview: Preview | undefined): Promise<Planned[]> {
  const { seen } = context;
  const planned: Planned[] = [];
  const each = async <T>(kind: string, changes: readonly T[] = [], planOf: (change: T) => Promise<Planned>) => {
    for (const [at, change] of changes.entries()) {
      try {
        planned.push(await planOf(change));
      } catch (error) {
        throw error instanceof CliError ? new CliError(`${kind}[${at}]: ${error.message}`) : error;
      }
    }
  };
  await each("patch", input.patch, async (change) => {
    const { path, edits, condition, old } = await plannedPatch(context, change);
    preview?.addDiff(path, old, patched(old, edits));
    const etagOf = (file: FileInfo) => change.etag && seen.patched(path, change.etag, file.etag);
    return { step: { action: "patch", path, edits, ...condition }, etagOf };
  });
  await each("write", input.write, async (change) => {
    const { path, data, condition } = await plannedWrite(context, change);
    if (change.etag === undefined) preview?.add(`create ${path}`);
    preview?.addDiff(path, change.etag === undefined ? "" : await textIfReadable(context, path), data.toString());
    return { step: { action: "write", path, data, ...condition }, etagOf: (file) => seen.whole(path, file.etag) };
  });
  await each("move", input.move, async (change) => {
    const { path, target, condition } = await plannedMove(context, change);
    preview?.add(`move ${path} to ${target}`);
    return { step: { action: "move", path, target, ...condition } };
  });
  await each("delete", input.delete, async (change) => {
    const path = filePath(change.path);
    preview?.add(`delete ${path}`);
    return { step: { action: "remove", path, ...guardOf(change.etag) } };
  });
  return planned;
}

/**
 * Checks for duplicate paths and for too much content. The service checks both, too, but its messages name API fields
 * that the agent does not know.
 */
function checkSteps(steps: readonly TransactionStep[]): void {
  const paths = steps.flatMap((step) => (step.action === "move" ? [step.path, step.target] : step.path));
  const twice = paths.find((path, at) => paths.indexOf(path) < at);
  if (twice !== undefined)
    throw new CliError(
      `${twice} occurs twice. Nothing was changed; join its edits. To move and edit a file, write the new one and delete the old.`,
    );
  const pieces = steps.flatMap((step): readonly { data?: Uint8Array }[] =>
    step.action === "patch" ? step.edits : step.action === "write" ? [step] : [],
  );
  if (pieces.reduce((sum, { data }) => sum + (data?.length ?? 0), 0) > DATA_BYTES_MAX)
    throw new CliError(`The new text is more than ${sizeText(DATA_BYTES_MAX)}. Nothing was changed; split the work.`);
}

function patched(text: string, edits: readonly Edit[]): string {
  const bytes = Buffer.from(text);
  let end = 0;
  const pieces = edits.flatMap(({ offset, length = 0, data = new Uint8Array() }) => {
    const kept = bytes.subarray(end, offset);
    end = offset + length;
    return [kept, data];
  });
  return Buffer.concat([...pieces, bytes.subarray(end)]).toString();
}

/** What a dry run shows. */
class Preview {
  text = "";
  private spentMs = 0;

  add(line: string): void {
    this.text += `${line}\n`;
  }

  addDiff(path: string, older: string | undefined, newer: string): void {
    const hasSpace = older !== undefined && this.text.length < DIFFS_LENGTH_MAX && this.spentMs < DIFF_MS_MAX;
    const startMs = performance.now();
    const diff = hasSpace ? unifiedDiff(path, [older, newer], ["now", "new"], DIFF_MS_MAX - this.spentMs) : undefined;
    this.spentMs += performance.now() - startMs;
    const why = older === undefined ? "its present text cannot be read" : "the differences are too large";
    this.text += diff ?? `change ${path} (no diff: ${why})\n`;
  }
}
