import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { drawFor } from "../../admission/call-memory.js";
import type { AlarmScope } from "../../model/alarm-scope.js";
import { asHint } from "../../model/async/hint.js";
import { sameBytes } from "../../model/content.js";
import type { FilePath } from "../../model/paths/path.js";
import { Remedies } from "../../restore/rescue/remedies.js";
import { Survey } from "../../restore/rescue/survey.js";
import { Spill } from "../../volume/spill/spill.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";

/** The longest comparison. It is well below the deadline that clients give the call. */
const COMPARISON_MS_MAX = 10_000;

/** Counts the files that differ from the good state of an alarm that has just been closed. */
export async function remainsOf({ past }: ApiDependencies, alarm: AlarmScope, { rights, caller, signal }: CallContext) {
  const { path, expireMs } = alarm.good;
  const remains = { filesDiffering: 0n, filesDamaged: 0n };
  const stop = AbortSignal.any([signal, AbortSignal.timeout(COMPARISON_MS_MAX)]);
  const count = async (): Promise<boolean> => {
    using drawn = drawFor(rights.permit(caller), "plans");
    await using spill = new Spill(past.volume, drawn.resize);
    const remedies = new Remedies(past, alarm, spill, false);
    const unsound = spill.list<FilePath>();
    for await (const each of new Survey(past, alarm, stop).within({ path, tree: true, include: [], exclude: [] })) {
      const { path: file, live, fate } = each;
      if (!rights.mayRead(file)) continue;
      await remedies.add(each);
      const isSound = fate?.condition === "sound" || fate?.condition === "touched";
      const good = fate?.good?.sha256;
      const isAsGood = fate && (live ? good && live.sha256 && sameBytes(good, live.sha256) : !good);
      if (isAsGood && (isSound || !fate.sound)) continue;
      remains.filesDiffering += 1n;
      if (isSound) continue;
      remains.filesDamaged += 1n;
      await unsound.push(file);
    }
    // Some files are missing for a good reason, such as a move. A rescue neither mends nor names those.
    await remedies.relate(stop);
    for await (const file of unsound) if ((await remedies.ofPath(file))?.is === "stay") remains.filesDamaged -= 1n;
    return true;
  };
  // The alarm is closed already, so a failure here must not fail the call.
  const complete = (await asHint(count())) ?? false;
  return { ...remains, complete, expireTime: expireMs === undefined ? undefined : timestampFromMs(expireMs) };
}
