/** The thread that makes one large diff. */
import { parentPort, workerData } from "node:worker_threads";
import { assertOwnBuild } from "../../model/build.js";
import { type Pair, unified } from "./unified.js";

const SEARCH_MS_MAX = 3_000;

assertOwnBuild();
parentPort?.postMessage(unified(workerData as Pair, SEARCH_MS_MAX));
