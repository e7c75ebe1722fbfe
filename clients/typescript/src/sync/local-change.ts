import { shownName } from "../paths/shown-name.js";
import type { SyncContext } from "./context.js";
import { SyncError } from "./sync-error.js";

const ROUNDS_MAX = 3;

/** A local entry changed after it was read, other than by an append. Nothing was changed on the volume. */
export class LocalChangeError extends SyncError {
  constructor(readonly local: string) {
    super(
      "source-changed",
      `${shownName(local)} changed or went away while it was read.`,
      "Nothing was changed; exclude it, stop the program that writes it, or send a snapshot of the tree.",
    );
  }
}

/** Runs `send`, which reads and sends a local tree, and retries it if the tree changes meanwhile. */
export async function againIfChanged<Result>({ onNotice }: SyncContext, send: () => Promise<Result>): Promise<Result> {
  for (let round = 1; ; round++)
    try {
      return await send();
    } catch (error) {
      if (!(error instanceof LocalChangeError) || round === ROUNDS_MAX) throw error;
      const path = shownName(error.local);
      await onNotice?.({ kind: "note", path, message: `${path} has changed meanwhile, so the tree is read again` });
    }
}
