import type { Edit, MutationResult } from "@safefile/client";
import { type AppendedLines, appendLines } from "./append-lines.js";
import { changedLine, changeOptions } from "./change.js";
import type { ChangeFlags } from "./change-flags.js";
import { type CommandContext, filePath } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { readContent, readDocument } from "./local-content.js";
import { sourceModeOf } from "./local-rights.js";
import { shownName } from "./names.js";
import type { Output } from "./output.js";
import { resultDocument } from "./shown.js";
import { readEdits } from "./steps.js";

/** `append PATH [LOCAL]` */
export async function append(
  context: CommandContext,
  typed: string,
  local: string,
  options: ChangeFlags & { readonly mode?: number; readonly inPlace?: boolean },
): Promise<void> {
  const { client, output, signal } = context;
  const { inPlace = false, mode, requestId, ifRevision, etag } = options;
  const path = filePath(typed);
  const asked = {
    ...changeOptions(options),
    ...(mode === undefined ? await sourceModeOf(local, signal) : { mode }),
    inPlace,
  };
  const appendOnce = async (): Promise<AppendedLines> => {
    const data = await readContent(local, signal);
    return { ...(await client.append(path, data, { ...asked, signal })), sizeBytes: data.length, appends: 1 };
  };
  // A precondition and a request id are about one change.
  const isOnce = !inPlace || (requestId ?? ifRevision ?? etag) !== undefined;
  const done = await (isOnce ? appendOnce() : appendLines(context, path, local, asked));
  if (!done) return await output.result({ path, appends: 0 }, `${path} is unchanged: the input was empty`);
  const { result, offset, sizeBytes, appends } = done;
  const line =
    appends === 1
      ? `${changedLine(path, result)}; ${sizeBytes} bytes were added at ${offset}`
      : `${path} is revision ${result.revision?.revision}; ${sizeBytes} bytes were added in ${appends} appends`;
  const how = inPlace && { inPlace: result.inPlace, warnings: result.warnings, appends };
  await output.result({ ...resultDocument(result), offset, ...how }, line);
  if (isOnce) output.warn(result.warnings);
}

/** `patch PATH [EDITS]` */
export async function patch(
  { client, output, signal }: CommandContext,
  typed: string,
  local: string | undefined,
  options: ChangeFlags & { readonly edit?: readonly Edit[] },
): Promise<void> {
  const path = filePath(typed);
  if (local !== undefined && options.edit !== undefined) {
    throw new CliError("give edits with --edit or in a document, not both", EXIT.usage);
  }
  const edits = options.edit ?? readEdits(await readDocument(local ?? "-", signal), "edits");
  const result = await client.patch(path, edits, { ...changeOptions(options), signal });
  await output.result(resultDocument(result), changedLine(path, result));
}

/** `chmod MODE PATH` */
export async function chmod(
  { client, output, signal }: CommandContext,
  mode: number,
  typed: string,
  options: ChangeFlags,
): Promise<void> {
  const path = filePath(typed);
  const result = await client.setAttributes(path, { ...changeOptions(options), mode, signal });
  await showAttributes(output, path, result);
}

/** Prints the result of a change of attributes. Throws if another name of the file keeps the old ones. */
async function showAttributes(output: Output, path: string, result: MutationResult): Promise<void> {
  const line = result.revision ? changedLine(path, result) : `${path} is unchanged`;
  await output.result(resultDocument(result), line);
  output.warn(result.warnings);
  if (result.hardLinksSplit > 0n)
    throw new CliError(`${path} is now a separate file. Its other hard links are not changed.`, EXIT.partial);
}

export interface AttrFlags extends ChangeFlags {
  readonly set?: Readonly<Record<string, string>>;
  readonly remove?: readonly string[];
  readonly mtime?: Date;
}

/** `attr PATH` */
export async function attr(
  { client, output, signal }: CommandContext,
  typed: string,
  options: AttrFlags,
): Promise<void> {
  const path = filePath(typed);
  const { set, remove, mtime } = options;
  if (set === undefined && remove === undefined && mtime === undefined) {
    throw new CliError("nothing to change: add --set, --remove or --mtime", EXIT.usage);
  }
  const both = remove?.find((name) => set && Object.hasOwn(set, name));
  if (both !== undefined) throw new CliError(`${shownName(both)} is given to --set and to --remove`, EXIT.usage);
  const texts = Object.entries(set ?? {}).map(([name, value]) => [name, Buffer.from(value)]);
  const result = await client.setAttributes(path, {
    ...changeOptions(options),
    setXattrs: Object.fromEntries(texts),
    removeXattrs: remove ?? [],
    ...(mtime === undefined ? {} : { modifiedTime: mtime }),
    signal,
  });
  await showAttributes(output, path, result);
}
