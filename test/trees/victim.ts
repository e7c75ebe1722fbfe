/** `victim.js ORDER` is one life of a replica on the volume of test/trees/kills.ts. */
import { writeSync } from "node:fs";
import { startCore } from "../support/core.js";
import { counting } from "./counting.js";
import type { Order } from "./kills.js";
import { checkRetry, checkWhole, deploy, prepare } from "./scenario.js";
import { stopOf, watchFor } from "./stops.js";

const { root, volumeKind, redisUrl, tasks, killAt } = JSON.parse(process.argv[2] ?? "") as Order;
const isStop = killAt ? watchFor(stopOf(killAt)) : () => false;
// A recovery has calls like those that lead to a commit, so it is stopped only if it is to publish.
let isArmed = tasks.length === 0;
const tamper = counting((line) => isArmed && isStop(line) && process.kill(process.pid, "SIGKILL"));
const options = { tamper, config: { volumeKind } };
const core = { ...(await startCore(root, redisUrl, options)), root };
await core.replay.runIfNeeded();
await core.survivor.poll();
await core.large.resolveAbandoned(() => undefined);
if (tasks.includes("prepare")) await prepare(core);
if (tasks.includes("check")) {
  const hasCommitted = await checkWhole(core, false);
  writeSync(1, hasCommitted ? "new" : "old");
  if (tasks.includes("retry")) await checkRetry(core, hasCommitted);
}
isArmed = true;
if (tasks.includes("deploy")) await deploy(core);
process.exit();
