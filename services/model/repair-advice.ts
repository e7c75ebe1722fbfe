import { shellWord } from "./paths/shown-name.js";

/** The advice that ends the error message when damage below `.safefile/` prevents a start. */
export function repairAdvice(root: string, historyRoot?: string): string {
  const words = shellWord(root) + (historyRoot === undefined ? "" : ` --history ${shellWord(historyRoot)}`);
  return `Delete nothing below .safefile. Stop all replicas and run \`safefile-server repair ${words}\`; with --dry-run it only says what it would do.`;
}

/** The advice when a read of `file` fails at a start. An outage gives the same error as a bad block. */
export const unreadableAdvice = (file: string, root: string, historyRoot?: string): string =>
  `Check the disk and the mount. If they work, ${file} has a bad block. ${repairAdvice(root, historyRoot)}`;

/** The command that takes all live files back to a time, in backticks. */
export const restoreCommand = (timeMs: number): string =>
  `\`safefile restore . --tree --as-of ${new Date(timeMs).toISOString()} --delete-extra --keep-times\``;
