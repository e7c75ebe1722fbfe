import { PathNotPlainError } from "../../errors/index.js";
import type { Submit } from "./submit.js";

/** The source is a symlink, which needs a temporary directory instead of a single temporary file. Nothing was changed. */
export class LinkMetError extends PathNotPlainError {
  constructor(path: string) {
    super({ path, what: "symlink" });
  }
}

/** Retries an operation once after a LinkMetError, with a temporary directory. */
export const withLinks =
  (submit: Submit): Submit =>
  async (wanted, onBegin) => {
    try {
      return await submit(wanted, onBegin);
    } catch (error) {
      if (!(error instanceof LinkMetError)) throw error;
      return await submit(
        { ...wanted, intents: wanted.intents.map((intent) => ({ ...intent, isLink: true })) },
        onBegin,
      );
    }
  };
