import { bytesOfSpelling } from "#services/model/paths/spelling.js";
import { changeOptions, revisionLine } from "./change.js";
import type { ChangeFlags } from "./change-flags.js";
import { baseName, type CommandContext, filePath } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { shownName } from "./names.js";
import { resultDocument } from "./shown.js";

export interface LnFlags extends ChangeFlags {
  readonly symbolic?: boolean;
  readonly force?: boolean;
}

/** `ln -s TARGET PATH` */
export async function ln({ client, output, signal }: CommandContext, target: string, typed: string, flags: LnFlags) {
  if (!flags.symbolic) throw new CliError("Safefile makes no hard links: add -s for a symbolic one", EXIT.usage);
  // `ls` prints unusual bytes of a name as escape sequences. Convert those back to bytes, so that a name copied from
  // `ls` works as the link's target.
  const bytes = bytesOfSpelling(target);
  const path = filePath(typed.endsWith("/") ? `${typed}${baseName(target.replace(/\/+$/, ""))}` : typed);
  const result = await client.link(path, bytes, { ...changeOptions(flags), overwrite: flags.force ?? false, signal });
  await output.result(resultDocument(result), `${path} -> ${shownName(bytes)} is ${revisionLine(result)}`);
  output.warn(result.warnings);
}
