import { shellWord } from "./shell-word.js";

/** Ends the message of a start that damage below `.safefile/` of `root` has stopped. */
export function repairAdvice(root: string): string {
  return `Delete nothing below .safefile. Stop all replicas and run \`safefile-server repair ${shellWord(root)}\`; with --dry-run it only says what it would do.`;
}

/** The command that takes all live files back to a time, in backticks. */
export const restoreCommand = (timeMs: number): string =>
  `\`safefile restore . --tree --as-of ${new Date(timeMs).toISOString()} --delete-extra --keep-times\``;
