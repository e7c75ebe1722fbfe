/**
 * The tools leave `.git` alone unless a call names it. It holds the commits of people, which an agent that works on the
 * files does not mean to take back, and thousands of entries that would fill its answers.
 */
import { FileType, isReason } from "@safefile/client";
import { type CommandContext, volumePath } from "../command-context.js";
import { CliError } from "../failure.js";
import { isLastingRefusal } from "../lasting-refusal.js";
import { gitignoreOf } from "../tree-excludes.js";

export const namesGit = (text: string): boolean => /(^|\/)\.git(\/|$)/.test(text);

export const isInGit = (path: string): boolean => /(^|\/)\.git\//.test(path);

/** The excludes that keep a restore of `path` out of each `.git` in it. One that `path` itself has lost comes back. */
export async function gitExcludesAt({ client, signal }: CommandContext, path: string): Promise<string[]> {
  if (namesGit(path)) return [];
  const isMissing = await client.stat(volumePath(`${path}/.git`), { signal }).then(
    () => false,
    (error: unknown) => {
      if (!isLastingRefusal(error)) throw error;
      return isReason(error, "PATH_NOT_FOUND");
    },
  );
  return gitignoreOf(isMissing ? [".git", "!/.git"] : [".git"]);
}

/** Throws if deleting the directory `path` would delete a `.git` that the path does not name. */
export async function refuseGitIn({ client, signal }: CommandContext, path: string): Promise<void> {
  if (namesGit(path)) return;
  // The deletion itself reports a path that is missing or refused.
  const top = await client.stat(path, { signal }).catch((error: unknown) => {
    if (!isLastingRefusal(error)) throw error;
  });
  if (top?.type !== FileType.DIRECTORY) return;
  for await (const file of client.list(path, { recursive: true, signal, onLeftOut() {} }))
    if (namesGit(file.path))
      throw new CliError(
        `${path} holds the repository ${file.path}. Nothing was changed; if its commits are to go, too, delete that path first.`,
      );
}
