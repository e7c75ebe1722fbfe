import { createInterface } from "node:readline/promises";
import type { CommandContext } from "./command-context.js";

/** Asks the person at the terminal, and returns whether the answer is yes. */
export async function agrees(
  { output, signal }: CommandContext,
  question = "This cannot be undone. Type yes to go on:",
): Promise<boolean> {
  // `terminal: false` keeps readline from intercepting Ctrl-C, so the process still receives SIGINT.
  const lines = createInterface({ input: process.stdin, terminal: false });
  output.ask(question);
  signal.addEventListener("abort", () => lines.close(), { once: true });
  try {
    for await (const line of lines) return line.trim().toLowerCase() === "yes";
    return false;
  } finally {
    lines.close();
  }
}
