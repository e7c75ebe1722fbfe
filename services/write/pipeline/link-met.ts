import { PathNotPlainError } from "../../errors/index.js";

/** The source is a symlink, which needs a temporary directory instead of a single file. Nothing was changed. */
export class LinkMetError extends PathNotPlainError {
  constructor(path: string) {
    super({ path, what: "symlink" });
  }
}
