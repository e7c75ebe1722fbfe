import { bytesOfSpelling, hasEscapes, spelled } from "#services/model/paths/spelling.js";
import { changeOptions, revisionLine } from "./change.js";
import type { ChangeFlags } from "./change-flags.js";
import { baseName, type CommandContext, filePath } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { isMeant } from "./left-out.js";
import { shellWord } from "./names.js";
import { resultDocument } from "./shown.js";

/**
 * `adopt PATH [NAME]`: renames an entry whose name is awkward to address, such as a name that is not UTF-8 or not in
 * NFC. The new name is NAME, or by default the old name in NFC.
 */
export async function adopt(
  context: CommandContext,
  typed: string,
  plain: string | undefined,
  options: ChangeFlags,
): Promise<void> {
  const path = filePath(typed);
  const directory = path.slice(0, Math.max(0, path.lastIndexOf("/")));
  const [name, ...others] = (await oddNamesIn(context, directory)).filter((each) => isMeant(each, baseName(path)));
  if (!name || others.length > 0) {
    const sentence = `${shellWord(path)} names no entry that needs a plain name, or more than one`;
    throw new CliError(`${sentence}; ${context.output.proposal`ls ${directory}`} lists them`, EXIT.notFound);
  }
  const { client, output, signal } = context;
  const targetName = plain === undefined ? {} : { targetName: plain.normalize("NFC") };
  const result = await client.adopt({ directory, name }, { ...changeOptions(options), ...targetName, signal });
  const shown = `${directory && `${directory}/`}${spelled(name)}`;
  await output.result(resultDocument(result), `${shown} is now ${result.file?.path ?? path}, ${revisionLine(result)}`);
}

/**
 * Returns the names in a directory that `adopt` could rename, as raw bytes. There are two kinds. A name that is not
 * UTF-8 or not in NFC is listed with escape sequences. A name that cannot be part of any valid path is missing from the
 * listing, and the service reports it through `onLeftOut`.
 */
async function oddNamesIn({ client, signal }: CommandContext, directory: string): Promise<Uint8Array[]> {
  const names: Uint8Array[] = [];
  for await (const { path } of client.list(directory, { signal, onLeftOut: ({ name }) => void names.push(name) }))
    if (hasEscapes(baseName(path))) names.push(bytesOfSpelling(baseName(path)));
  return names;
}
