import { isReason } from "@safefile/client";
import { type CommandContext, volumePath } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";

/** Whether the path exists or has existed. Also true after any error other than PATH_NOT_FOUND. */
export async function isKnown({ client, signal }: CommandContext, path: string): Promise<boolean> {
  try {
    await client.revisions(path, { pageSize: 1, signal }).next();
    return true;
  } catch (error) {
    return !isReason(error, "PATH_NOT_FOUND");
  }
}

/**
 * Normalizes a path for a command that also accepts paths that do not exist yet. Rejects an unknown path that looks
 * like a glob. The service would take the glob literally, so the lock, watch or policy would cover no file.
 */
export async function literalPath(context: CommandContext, typed: string): Promise<string> {
  const path = volumePath(typed);
  if (!/[*?]/.test(path) || (await isKnown(context, path))) return path;
  const advice = "name the directory, or the files one by one. Nothing was done.";
  throw new CliError(`${path} is a path here, not a glob, and nothing has this name: ${advice}`, EXIT.usage);
}
