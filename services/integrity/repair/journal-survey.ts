import { EMPTY } from "../../history/manifest/manifest.js";
import { heldBy } from "../../history/packs/packed-change.js";
import type { IncarnationId, OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { PathChange } from "../../model/record.js";
import type { Mark } from "../../storage/journal/position.js";
import type { Volume } from "../../volume/volume.js";
import { type Hole, JournalScan, journalsOf } from "../verify/journal-scan.js";
import type { Dependent } from "./pack-survey.js";

export interface JournaledObject {
  readonly revision: number;
  readonly object: string;
  readonly sizeBytes: number;
  readonly sha256: Uint8Array;
}

/** A journaled change without its content, since the contents of all journals would not fit into memory. */
export interface Journaled extends Pick<PathChange, "path" | "epoch" | "revision" | "baseRevision" | "baseOperation"> {
  readonly operation: OperationId;
  /** The sequence number of the journal record that contains this change. */
  readonly sequence: number;
  readonly objects: readonly JournaledObject[];
  readonly deltas: readonly Dependent[];
}

/** An intact journal record. It either has the changes of an operation, or says that an operation was aborted. */
export interface JournalEntry {
  readonly next: Mark;
  readonly changes: readonly Journaled[];
  readonly aborts?: OperationId;
}

/** All sound records of all journals, whether they are packed or not. */
export class JournalSurvey {
  readonly journals = new Map<IncarnationId, { entries: JournalEntry[]; holes: readonly Hole[] }>();
  readonly aborted = new Set<OperationId>();
  readonly operations = new Set<OperationId>();
  private readonly byPath = new Map<FilePath, Journaled[]>();

  static async read(volume: Volume, recordBytesMax: number): Promise<JournalSurvey> {
    const survey = new JournalSurvey();
    const scope = { zeroFilled: volume, recordBytesMax, manifest: async () => EMPTY, read: async () => undefined };
    const leaders = new Map<OperationId, OperationId>();
    for (const incarnation of await journalsOf(volume)) {
      const scan = new JournalScan(scope, incarnation);
      const entries: JournalEntry[] = [];
      for await (const scanned of scan.all())
        if (scanned.type === "abort") {
          survey.aborted.add(scanned.operation);
          entries.push({ next: scanned.next, changes: [], aborts: scanned.operation });
        } else {
          const { operation, changes, leader } = scanned.record;
          if (leader) leaders.set(operation, leader);
          survey.operations.add(operation);
          const noted = changes.map((change) => survey.note(operation, scanned.sequence, change));
          entries.push({ next: scanned.next, changes: noted });
        }
      survey.journals.set(incarnation, { entries, holes: scan.holes });
    }
    for (const [follower, leader] of leaders) if (survey.aborted.has(leader)) survey.aborted.add(follower);
    return survey;
  }

  get paths(): Iterable<FilePath> {
    return this.byPath.keys();
  }

  /** The changes of a path, also those that did not commit. */
  changesOf(path: FilePath): readonly Journaled[] {
    return this.byPath.get(path) ?? [];
  }

  private note(operation: OperationId, sequence: number, change: PathChange): Journaled {
    const { path, epoch, revision, baseRevision, baseOperation } = change;
    const objects: JournaledObject[] = [];
    const deltas: Dependent[] = [];
    for (const held of heldBy(change)) {
      const { body, sizeBytes } = held.content;
      // Copy the digest. It is a view into the read buffer, and would keep that whole buffer in memory.
      const sha256 = new Uint8Array(held.content.sha256);
      if ("object" in body) objects.push({ revision: held.revision, object: body.object, sizeBytes, sha256 });
      if ("own" in body) deltas.push({ path, revision: held.revision, deltaBase: body.delta.deltaBase });
    }
    const noted = { operation, sequence, path, epoch, revision, baseRevision, baseOperation, objects, deltas };
    if (!this.byPath.get(path)?.push(noted)) this.byPath.set(path, [noted]);
    return noted;
  }
}
