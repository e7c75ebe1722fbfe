import assert from "node:assert/strict";
import { test } from "node:test";
import type { IncarnationId } from "../../../services/model/operation.js";
import { Clock } from "../../../services/storage/protocol/clock.js";
import type { Volume } from "../../../services/volume/volume.js";

test("a replica with a wrong clock dates no change before its request, however late a comparison was answered", async () => {
  let volumeMs = Date.now() + 86_400_000;
  const volume = {
    kind: "local",
    control: (at: string) => ({ at }),
    touch: async () => undefined,
    stat: async () => ({ ctimeNs: BigInt(volumeMs) * 1_000_000n }),
  } as unknown as Volume;
  const clock = new Clock(volume, "own" as IncarnationId, { differs() {}, agrees() {}, ahead() {} });
  await clock.check();
  // The time that passed between the touch and its answer.
  volumeMs += 4_000;
  assert.equal(await clock.nowMs(), volumeMs);
});
