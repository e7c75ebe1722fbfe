import path from "node:path";
import { shellWord } from "../model/shell-word.js";
import type { Config } from "./config.js";
import { mirrorProblem } from "./mirror.js";

/** The command that brings a lost store back, in backticks. Undefined if the settings name no second copy. */
export function rebuildCommand(config: Config, asOf?: string): string | undefined {
  const { mirrorUrl } = config;
  // A URL with a problem may hold a secret.
  if (mirrorUrl === undefined || mirrorProblem(config)) return undefined;
  return commandWith(config, ["--from", shellWord(mirrorUrl), ...(asOf ? ["--as-of", asOf] : [])]);
}

/** The same where only the tree is lost. A history root has more than the mirror. */
export const treeRebuildCommand = (config: Config): string | undefined =>
  config.historyRoot === undefined ? rebuildCommand(config) : commandWith(config, []);

function commandWith({ volumeRoot, historyRoot, packKeyFile }: Config, source: readonly string[]): string {
  const words = [shellWord(path.resolve(volumeRoot)), ...source];
  if (historyRoot) words.push("--history", shellWord(path.resolve(historyRoot)));
  if (packKeyFile) words.push("--key-file", shellWord(path.resolve(packKeyFile)));
  return `\`safefile-server rebuild ${words.join(" ")} --in-place\``;
}
