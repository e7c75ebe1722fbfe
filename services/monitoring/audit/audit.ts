import type { Journals } from "../../storage/journal/journals.js";
import type { JournalWriter } from "../../storage/journal/writer.js";
import type { Batons } from "../../storage/protocol/batons.js";
import type { Heads } from "../../storage/protocol/heads.js";
import type { Volume } from "../../volume/volume.js";
import { Catalog } from "./catalog.js";
import type { RetentionLimits } from "./chain-writer.js";
import { Completion } from "./completion.js";
import { Trail, type TrailReport } from "./trail.js";

/** One replica's access to the volume's audit trail. A replica can read the trail even if it records nothing. */
export interface Audit {
  readonly catalog: Catalog;
  readonly completion: Completion;
  /** The writer of this replica's entries. Undefined if recording is turned off. */
  readonly trail: Trail | undefined;
}

/** Constructs the audit components, without any I/O. */
export function buildAudit(
  engine: { volume: Volume; writer: JournalWriter; journals: Journals; batons: Batons; heads: Heads },
  settings: RetentionLimits & { readonly isRecording: boolean },
  report: TrailReport,
): Audit {
  const { volume, writer, journals } = engine;
  const catalog = new Catalog(volume);
  const trail = settings.isRecording ? new Trail(catalog, journals.incarnation, writer, settings, report) : undefined;
  return { catalog, completion: new Completion(catalog, engine, settings), trail };
}
