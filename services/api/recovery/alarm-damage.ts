/** What the unsettled alarms mean for the calls that bring back one revision or a deleted path. */
import { type Timestamp, timestampMs } from "@bufbuild/protobuf/wkt";
import type { MutationResult } from "#gen/common_pb.js";
import type { DeletedEntry } from "#gen/history_service_pb.js";
import type { RevisionInfo } from "../../model/file-info.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import { withCaptures } from "../../past/lacking.js";
import { ignoreUnknown } from "../../past/past-tree.js";
import { FileFate } from "../../restore/rescue/file-fate.js";
import { alarmAt } from "../../restore/rescue/survey.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";

export interface AlarmDamage {
  readonly incident: string;
  readonly revision: number;
  /** False if its change may be work, although the alarm has counted it. */
  readonly isRuined: boolean;
  /** The last sound revision of the file, if it is older than the damaged one. */
  readonly sound: RevisionInfo | undefined;
}

/** Undefined unless that revision is one of the losses of an alarm. */
export async function damageIn(
  { alarms, past }: Pick<ApiDependencies, "alarms" | "past">,
  path: FilePath,
  revision: number,
): Promise<AlarmDamage | undefined> {
  for (const alarm of await alarms.scopesAt(path)) {
    if (!isWithin(path, alarm.good.path)) continue;
    const fate = await FileFate.of(past, alarm, path).catch(ignoreUnknown);
    if (!fate || !(fate.hasDamageIn(revision) || fate.ruined.has(revision))) continue;
    const sound = fate.sound && fate.sound.revision < revision ? fate.sound : undefined;
    return { incident: alarm.incident, revision, sound, isRuined: fate.ruined.has(revision) };
  }
  return undefined;
}

/** Marks the result of a change that has brought back a damaged revision. */
export function withDamage(result: MutationResult, damage: AlarmDamage | undefined): MutationResult {
  if (!damage) return result;
  const { incident, revision, sound, isRuined } = damage;
  const advice = sound ? ` Revision ${sound.revision} is the last one before the damage.` : "";
  const warning = `Revision ${revision} ${isRuined ? "has" : "may have"} the damage of the alarm ${incident}.${advice}`;
  return { ...result, alarmId: isRuined ? incident : "", warnings: [...result.warnings, warning] };
}

/** The fields of a `DeletionSummary` that lead to the state before the damage, if the last state has some. */
export async function wayBeforeDamage(
  on: Pick<ApiDependencies, "alarms" | "past" | "history">,
  path: FilePath,
  { file, restoreTime }: { readonly file?: DeletedEntry | undefined; readonly restoreTime?: Timestamp | undefined },
  { rights, signal }: CallContext,
): Promise<{ soundRevision?: bigint; goodSnapshot?: string }> {
  if (file?.last)
    return { soundRevision: BigInt((await damageIn(on, path, Number(file.last.revision)))?.sound?.revision ?? 0) };
  const alarms = (await on.alarms.scopesAt(path)).filter(
    ({ good }) => isWithin(path, good.path) && rights.mayKnowSnapshots(good.path),
  );
  if (!restoreTime || alarms.length === 0 || !rights.mayReadAll(path)) return {};
  const asked = { timeMs: timestampMs(restoreTime), askedMs: Date.now() };
  const point = await withCaptures(asked, path, await on.history.catalog());
  const found = await alarmAt(on.past, alarms, signal, { path, tree: true, include: [], exclude: [] }, point);
  return { goodSnapshot: found?.alarm.good.name ?? "" };
}
