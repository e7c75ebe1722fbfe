import path from "node:path";
import { shellWord } from "../model/paths/shown-name.js";
import type { Config } from "./config.js";
import { mirrorProblem } from "./mirror.js";

/** The command that rebuilds a lost store from the mirror, in backticks. Undefined without a valid `mirrorUrl`. */
export function rebuildCommand(config: Config, asOf?: string): string | undefined {
  const { mirrorUrl } = config;
  // Never print an invalid URL, because it may contain credentials.
  if (mirrorUrl === undefined || mirrorProblem(config)) return undefined;
  return commandWith(config, ["--from", shellWord(mirrorUrl), ...(asOf ? ["--as-of", asOf] : [])]);
}

/**
 * The rebuild command for the case that the volume's directory is lost. If the history is in a separate directory
 * (`historyRoot`), it has survived, and the command rebuilds from there. Otherwise it uses the mirror, which may lack
 * the newest changes.
 */
export const treeRebuildCommand = (config: Config): string | undefined =>
  config.historyRoot === undefined ? rebuildCommand(config) : commandWith(config, []);

function commandWith({ volumeRoot, historyRoot, packKeyFile }: Config, source: readonly string[]): string {
  const words = [shellWord(path.resolve(volumeRoot)), ...source];
  if (historyRoot) words.push("--history", shellWord(path.resolve(historyRoot)));
  if (packKeyFile) words.push("--key-file", shellWord(path.resolve(packKeyFile)));
  return `\`safefile-server rebuild ${words.join(" ")} --in-place\``;
}
