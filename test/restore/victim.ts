/** `victim.js ORDER` is one life of a replica: it ends the last restore, and is killed during the next. */
import { writeSync } from "node:fs";
import { counting } from "../trees/counting.js";
import { beforeFillerCalls } from "../trees/filler-calls.js";
import { watchFor } from "../trees/stops.js";
import { STOPS, STREAMED_STOPS, startLife, streamPlans } from "./scenario.js";

export interface Order {
  readonly root: string;
  readonly redisUrl: string;
  /** Undefined for the first life, which makes the tree. */
  readonly asOfMs?: number | undefined;
  /** How many lives came before. The life is killed at the stop of that number, if there is one. */
  readonly lives: number;
  readonly isStreamed: boolean;
}

const { root, redisUrl, asOfMs: given, lives, isStreamed } = JSON.parse(process.argv[2] ?? "") as Order;
if (isStreamed) streamPlans();
const stop = (isStreamed ? STREAMED_STOPS : STOPS)[lives];
let isStop = (_line: string): boolean => false;
const onCall = (line: string) => isStop(line) && process.kill(process.pid, "SIGKILL");
const life = await startLife(root, redisUrl, { tamper: counting(onCall) });
beforeFillerCalls(onCall);
const asOfMs = given ?? (await life.prepare());
writeSync(1, JSON.stringify({ asOfMs, backCount: lives > 0 ? await life.finish(lives) : 0 }));
if (stop) {
  await life.lose();
  isStop = watchFor(stop);
  await life.restore(asOfMs);
}
process.exit();
