import { isReason } from "@safefile/client";
import { type CommandContext, volumePath } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";

/** Whether something is at the path or has been there. True as well when the service does not tell. */
export async function isKnown({ client, signal }: CommandContext, path: string): Promise<boolean> {
  try {
    await client.revisions(path, { pageSize: 1, signal }).next();
    return true;
  } catch (error) {
    return !isReason(error, "PATH_NOT_FOUND");
  }
}

/**
 * `volumePath` for a command that takes a path at which nothing is yet. A glob would pass for such a path, and the lock,
 * watch or policy would cover no file.
 */
export async function literalPath(context: CommandContext, typed: string): Promise<string> {
  const path = volumePath(typed);
  if (!/[*?]/.test(path) || (await isKnown(context, path))) return path;
  const advice = "name the directory, or the files one by one. Nothing was done.";
  throw new CliError(`${path} is a path here, not a glob, and nothing has this name: ${advice}`, EXIT.usage);
}
