import { type ChangeFlags, changeOptions, revisionLine } from "./change.js";
import { type CommandContext, filePath } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { leftOutOf, namelessAt } from "./left-out.js";
import { shellWord } from "./names.js";
import { resultDocument } from "./shown.js";

/** `adopt PATH [NAME]` */
export async function adopt(
  context: CommandContext,
  typed: string,
  name: string | undefined,
  options: ChangeFlags,
): Promise<void> {
  const path = filePath(typed);
  const entry = await namelessAt(context, path);
  if (!entry) {
    const directory = path.slice(0, Math.max(0, path.lastIndexOf("/")));
    const sentence = `${shellWord(path)} names no entry that was left out, or more than one`;
    throw new CliError(`${sentence}; ${context.output.proposal`ls ${directory}`} lists them`, EXIT.notFound);
  }
  const { client, output, signal } = context;
  const targetName = name === undefined ? {} : { targetName: name.normalize("NFC") };
  const result = await client.adopt(entry, { ...changeOptions(options), ...targetName, signal });
  const { path: shown } = leftOutOf(entry);
  await output.result(resultDocument(result), `${shown} is now ${result.file?.path ?? path}, ${revisionLine(result)}`);
}
