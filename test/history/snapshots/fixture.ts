/** What the tests of snapshots do and look at. */

import { OWN_WORK } from "../../../services/admission/shares.js";
import type { SnapshotSpec } from "../../../services/history/snapshots/snapshots.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { Snapshot } from "../../../services/model/snapshot.js";
import { Timeline } from "../../../services/read/query/timeline.js";
import type { Engine } from "../../../services/replica/wiring/engine.js";
import { read } from "../kept.js";

export function snap({ history }: Engine, name: string, more: Partial<SnapshotSpec> = {}, signal?: AbortSignal) {
  const spec = { name, path: "" as const, exclude: [], identity: "", requestId: name, hasCapture: true };
  const left = { uncaptured: [], leftOut: 0 };
  return history.snapshotting.create({ ...spec, lifetimeMs: undefined, ...more }, OWN_WORK, left, { signal });
}

/** The content of a file in a snapshot; undefined if it has none. */
export async function textIn(engine: Engine, snapshot: Snapshot, file: string): Promise<string | undefined> {
  const point = { timeMs: 0, askedMs: 0, snapshot };
  const { revision } = await new Timeline(engine.revisions).at(file as FilePath, point);
  return revision?.content && (await read(engine, revision.content));
}
