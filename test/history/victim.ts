/** `victim.js VOLUME REDIS STEP` follows the course, prints what was answered, and kills itself before that step. */
import { writeSync } from "node:fs";
import type { Volume } from "../../services/volume/volume.js";
import { startCore } from "../support/core.js";
import { INLINE } from "./kept.js";
import { follow, prepare } from "./scenario.js";

const [root = "", redis = "", step] = process.argv.slice(2);
let isCounting = false;
let steps = 0;
function count(): void {
  if (isCounting && ++steps === Number(step)) process.kill(process.pid, "SIGKILL");
}

const CALLS = [
  "create",
  "createWith",
  "rename",
  "unlink",
  "makeDirectory",
  "removeDirectory",
  "syncDirectory",
  "syncAll",
] as const;
const counted =
  (call: (typeof CALLS)[number]) =>
  (real: Volume, ...values: unknown[]) => {
    count();
    return Reflect.apply(real[call], real, values);
  };
const tamper = Object.fromEntries(CALLS.map((call) => [call, counted(call)]));
const core = await startCore(root, redis, { tamper, config: INLINE });
await prepare(core);
// The steps of a rebuild are its calls to Redis.
for (const call of ["clear", "reapply", "endRebuild", "forget"] as const) {
  const real = core.index[call];
  Reflect.set(core.index, call, (...values: unknown[]) => {
    count();
    return Reflect.apply(real, core.index, values);
  });
}
isCounting = true;
await follow(core, (answered) => {
  isCounting = answered !== "writing";
  writeSync(1, `${answered}\n`);
});
await core.close();
