import type { Archive } from "../history/store/archive.js";
import type { PastParts } from "../restore/past.js";
import type { Journals } from "../storage/journal/journals.js";
import type { Store } from "../storage/objects/store.js";

/** What reads of the past work with. */
export interface PastDependencies extends PastParts {
  readonly archive: Archive;
  readonly journals: Journals;
  readonly store: Store;
}

/** The caller of one read. */
export interface Reader {
  readonly rights: {
    mayRead(path: string): boolean;
    mayReadAll(path: string): boolean;
    mayReadIn(path: string): boolean;
    mayReadUnnamed(directory: string): boolean;
  };
  readonly signal: AbortSignal;
}
