import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import type { AlarmScope } from "../../model/alarm-scope.js";
import { asHint } from "../../model/async/hint.js";
import { sameBytes } from "../../model/content.js";
import { Survey } from "../../restore/rescue/survey.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";

/** The longest comparison. It is well below the deadline that clients give the call. */
const COMPARISON_MS_MAX = 10_000;

/** Counts the files that differ from the good state of an alarm that has just been closed. */
export async function remainsOf({ past }: ApiDependencies, alarm: AlarmScope, { rights, signal }: CallContext) {
  const { path, expireMs } = alarm.good;
  const remains = { filesDiffering: 0n, filesDamaged: 0n };
  const survey = new Survey(past, alarm, AbortSignal.any([signal, AbortSignal.timeout(COMPARISON_MS_MAX)]));
  const count = async (): Promise<boolean> => {
    for await (const { path: file, live, fate } of survey.within({ path, tree: true, include: [], exclude: [] })) {
      if (!rights.mayRead(file)) continue;
      const isSound = fate?.condition === "sound" || fate?.condition === "touched";
      const good = fate?.good?.sha256;
      const isAsGood = fate && (live ? good && live.sha256 && sameBytes(good, live.sha256) : !good);
      if (isAsGood && (isSound || !fate.sound)) continue;
      remains.filesDiffering += 1n;
      if (!isSound) remains.filesDamaged += 1n;
    }
    return true;
  };
  // The alarm is closed already, so a failure here must not fail the call.
  const complete = (await asHint(count())) ?? false;
  return { ...remains, complete, expireTime: expireMs === undefined ? undefined : timestampFromMs(expireMs) };
}
