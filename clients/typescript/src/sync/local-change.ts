import { shownName } from "../paths/shown-name.js";
import type { SyncContext } from "./context.js";
import { SyncError } from "./sync-error.js";

const ROUNDS_MAX = 3;

/** A local entry is no longer what was read of it, in another way than by growing. Nothing was changed. */
export class LocalChangeError extends SyncError {
  constructor(readonly local: string) {
    super(
      "source-changed",
      `${shownName(local)} changed or went away while it was read.`,
      "Nothing was changed; exclude it, stop the program that writes it, or send a snapshot of the tree.",
    );
  }
}

/** Runs `send`, which reads a local tree and sends it, again when that tree has changed under it. */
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
