import type { DeletionSummary } from "#gen/history_service_pb.js";
import { files, past, unlessNotFound } from "../data/api.js";
import { msOf } from "../parts/format.js";
import { isWithin } from "../parts/names.js";
import { anHourAgo, type Offer, type PointArguments } from "./point.js";

/** How the service would bring back a path that is gone. Undefined if the path exists, or history knows nothing of it. */
export async function deletionOf(path: string, signal?: AbortSignal): Promise<DeletionSummary | undefined> {
  if (path === "" || (await files.statFile({ path }, { signal }).catch(unlessNotFound))) return undefined;
  return (await past.listDeleted({ path, summarize: true }, { signal }).catch(unlessNotFound))?.summary;
}

export interface LastState {
  readonly point: PointArguments;
  /** Set if the path is gone. */
  readonly deletion?: DeletionSummary | undefined;
}

/**
 * The point to propose for a path. If it is gone, that is just before its deletion. Otherwise it is the newest capture
 * or snapshot, or else the time before its last change.
 */
export async function lastStateOf(path: string, offers: readonly Offer[], signal?: AbortSignal): Promise<LastState> {
  const deletion = await deletionOf(path, signal);
  if (deletion?.restoreTime) return { point: { at: String(msOf(deletion.restoreTime)) }, deletion };
  const fileMs = msOf(deletion?.file?.deletion?.createTime);
  if (fileMs > 0) return { point: { at: String(fileMs - 1) }, deletion };
  const newest = offers.find(({ tree }) => isWithin(path, tree));
  if (newest) return { point: newest.point };
  const earlier = (await past.listOperations({ path, pageSize: 2 }, { signal }).catch(unlessNotFound))?.operations.at(
    -1,
  );
  return { point: earlier ? { at: String(msOf(earlier.createTime)) } : anHourAgo() };
}
