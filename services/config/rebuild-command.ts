import path from "node:path";
import { shellWord } from "../model/shell-word.js";
import type { Config } from "./config.js";
import { mirrorProblem } from "./mirror.js";

/** The command that brings a lost store back, in backticks. Undefined if the settings name no second copy. */
export function rebuildCommand(config: Config, asOf?: string): string | undefined {
  const { volumeRoot, mirrorUrl, packKeyFile } = config;
  // A URL with a problem may hold a secret.
  if (mirrorUrl === undefined || mirrorProblem(config)) return undefined;
  const words = [shellWord(path.resolve(volumeRoot)), "--from", shellWord(mirrorUrl)];
  if (asOf) words.push("--as-of", asOf);
  if (packKeyFile) words.push("--key-file", shellWord(path.resolve(packKeyFile)));
  return `\`safefile-server rebuild ${words.join(" ")} --in-place\``;
}
