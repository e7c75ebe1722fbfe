import type { Archive } from "../history/store/archive.js";
import type { Files } from "../read/query/files.js";
import type { Listing } from "../read/query/listing.js";
import type { Revisions } from "../read/query/revisions.js";
import type { Timeline } from "../read/query/timeline.js";
import type { Journals } from "../storage/journal/journals.js";
import type { Store } from "../storage/objects/store.js";
import type { Volume } from "../volume/volume.js";
import type { ManagedPaths } from "./managed-paths.js";

/** The dependencies for determining what a path held at a point in history. */
export interface PastParts {
  readonly volume: Volume;
  readonly archive: Archive;
  readonly journals: Journals;
  readonly files: Files;
  readonly listing: Listing;
  readonly revisions: Revisions;
  readonly timeline: Timeline;
  readonly managed: ManagedPaths;
}

/** What reads of the past work with. */
export interface PastDependencies extends PastParts {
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
