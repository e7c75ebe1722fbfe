import type { Incident } from "#gen/common_pb.js";
import type { DeletionSummary } from "#gen/history_service_pb.js";
import { files, past, unlessNotFound } from "../data/api.js";
import { readUnsettledAlarms } from "../incidents/open-incidents.js";
import { msOf } from "../parts/format.js";
import { isWithin } from "../parts/names.js";
import { anHourAgo, type Offer, type PointArguments } from "./point.js";

/** How the service would bring back a path that is gone. Undefined if the path exists, or history knows nothing of it. */
export async function deletionOf(path: string, signal?: AbortSignal): Promise<DeletionSummary | undefined> {
  if (path === "" || (await files.statFile({ path }, { signal }).catch(unlessNotFound))) return undefined;
  return (await past.listDeleted({ path, summarize: true }, { signal }).catch(unlessNotFound))?.summary;
}

/** The good state of the newest unsettled alarm whose losses lie at, above or below `path`. */
async function goodStateOf(path: string, signal?: AbortSignal): Promise<string | undefined> {
  const concerns = ({ path: tree, alarm }: Incident): boolean => {
    const losses = alarm?.restorePath || tree;
    return isWithin(path, tree) && (isWithin(path, losses) || isWithin(losses, path));
  };
  return (await readUnsettledAlarms(signal)).find(concerns)?.alarm?.snapshot;
}

export interface LastState {
  readonly point: PointArguments;
  /** Set if the path is gone. */
  readonly deletion?: DeletionSummary | undefined;
}

/**
 * The point to propose for a path. If it is gone, that is just before its deletion. If an alarm has found losses there,
 * it is the good state. Otherwise it is the newest capture or snapshot, or else the time before its last change.
 */
export async function lastStateOf(path: string, offers: readonly Offer[], signal?: AbortSignal): Promise<LastState> {
  const deletion = await deletionOf(path, signal);
  if (deletion?.goodSnapshot) return { point: { snapshot: deletion.goodSnapshot } };
  if (deletion?.restoreTime) return { point: { at: String(msOf(deletion.restoreTime)) }, deletion };
  const fileMs = msOf(deletion?.file?.deletion?.createTime);
  if (fileMs > 0) return { point: { at: String(fileMs - 1) }, deletion };
  const good = offers.some(({ isGood }) => isGood) ? await goodStateOf(path, signal) : undefined;
  if (good) return { point: { snapshot: good } };
  const newest = offers.find(({ tree }) => isWithin(path, tree));
  if (newest) return { point: newest.point };
  const earlier = (await past.listOperations({ path, pageSize: 2 }, { signal }).catch(unlessNotFound))?.operations.at(
    -1,
  );
  return { point: earlier ? { at: String(msOf(earlier.createTime)) } : anHourAgo() };
}
