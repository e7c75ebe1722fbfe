import { existsSync, readFileSync } from "node:fs";
import { rawTextOf } from "#services/model/paths/spelling.js";

/** Linux has the bytes of a process's arguments here. */
const TYPED = "/proc/self/cmdline";

/**
 * The arguments of this process, with non-UTF-8 bytes preserved. In `process.argv` Node has replaced them by U+FFFD.
 */
export function typedWords(): string[] {
  const words = process.argv.slice(2);
  if (!words.some((word) => word.includes("\ufffd")) || !existsSync(TYPED)) return words;
  const typed = rawTextOf(readFileSync(TYPED)).split("\0").slice(0, -1);
  return typed.slice(-words.length);
}
