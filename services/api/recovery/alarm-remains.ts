import type { MessageInitShape } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { type AlarmRemainsSchema, RemainingFileState } from "#gen/recovery_service_pb.js";
import type { Remains } from "../../capture/alarms/remains.js";
import type { ApiDependencies } from "../dependencies.js";
import type { Rights } from "../grpc/rights.js";

/**
 * What remains of an alarm, by its last count. Undefined once its good state is gone. `counted` is a result that the
 * caller has waited for, which a full volume may not have stored.
 */
export async function remainsOf(
  { alarms, alarmCounts }: ApiDependencies,
  incident: string,
  rights: Rights,
  counted?: Remains,
): Promise<{ message: MessageInitShape<typeof AlarmRemainsSchema>; isUnsettled: boolean } | undefined> {
  // A count ends after it has stored its result and settled the alarm, so ask in this order.
  const counting = !counted && (await alarmCounts.isCounting(incident));
  const { good } = (await alarms.scopeWith(incident)) ?? {};
  if (!good) return undefined;
  const last = counted ?? (await alarmCounts.lastOf(incident));
  const outcome = good.role?.is === "former good state" ? good.role.outcome : undefined;
  const message = {
    counting,
    countTime: last && timestampFromMs(last.timeMs),
    complete: last?.isComplete ?? false,
    filesDiffering: BigInt(last?.filesDiffering ?? 0),
    filesDamaged: BigInt(last?.filesDamaged ?? 0),
    files: (last?.files ?? [])
      .filter(({ path }) => rights.mayRead(path))
      .map(({ path, state }) => ({ path, state: RemainingFileState[state] })),
    accepted: outcome === "accepted",
    returned: outcome === "returned",
    expireTime: good.expireMs === undefined ? undefined : timestampFromMs(good.expireMs),
  };
  return { message, isUnsettled: outcome === "unsettled" };
}
