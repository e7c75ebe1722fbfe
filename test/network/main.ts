/**
 * `make test-nfs`: network.root.release.test.ts on a real NFS client of the kernel. MINUTES (2) is the length of the
 * stress. Where this kernel has no NFS, scripts/test-nfs.sh runs it in an emulated machine, which is up to ten times
 * slower: SLOWNESS. ONLY is a pattern for the titles of the cases to run. TOUR=1 runs the tour in their place.
 */

import { inspect } from "node:util";
import { plainReaders } from "../../bench/network/plain-readers.js";
import { requests } from "../../bench/network/requests.js";
import { schema } from "../../services/config/config.js";
import { LOG_TITLE, logTrial } from "../appends/trial.js";
import { Cleanup } from "../support/cleanup.js";
import { NETWORK_FILES } from "../tour/cell.js";
import { tourOn } from "../tour/tour.js";
import { CASES, runCase } from "./cases.js";
import { Nfs } from "./nfs.js";
import { type Mounted, mountOnTwoHosts, newDirectory } from "./shared-volume.js";
import { checkStates, STATES_TITLE } from "./states.js";
import { placesOf, stress } from "./stress.js";

/** How long the client of Linux trusts names and attributes by default (nfs(5)). */
const NFS_CACHE_MS = 60_000;
const TIME_LIMITS = [
  "leaseMs",
  "lockWaitMs",
  "heartbeatMs",
  "incarnationDeadMs",
  "volumeSilentMs",
  "redisTimeoutMs",
  "indexTimeoutMs",
  "mirrorMs",
] as const;

const seconds = Number(process.env.MINUTES || 2) * 60;
const slowness = Number(process.env.SLOWNESS || 1);
const config = { heartbeatMs: 250 * slowness, incarnationDeadMs: 20_000 * slowness, leaseMs: 1_000 * slowness };
const wanted = new RegExp(process.env.ONLY ?? "");
const say = (line: string): void =>
  void process.stdout.write(`${process.uptime().toFixed(0).padStart(5)} s  ${line}\n`);
let passed = 0;
let failed = 0;

async function check(title: string, run: () => Promise<void>): Promise<void> {
  if (!wanted.test(title)) return;
  try {
    await run();
    passed += 1;
    say(`passed: ${title}`);
  } catch (error) {
    failed += 1;
    say(`FAILED: ${title}\n${inspect(error)}`);
  }
}

async function cases(cleanup: Cleanup, mounted: Mounted): Promise<void> {
  for (const [title, run] of Object.entries(CASES)) await check(title, () => runCase(mounted.volume, run));
  if (!process.env.ONLY)
    for (const line of [await requests(mounted.volume), ...(await plainReaders(mounted.volume))]) say(line);
  await check(STATES_TITLE, async () => say(await checkStates(mounted, config)));
  await check(LOG_TITLE, async () =>
    say(await logTrial(placesOf(mounted, await newDirectory(mounted.volume)), config)),
  );
  const recording = { seconds, callers: slowness > 1 ? 4 : 8, killSeconds: 3 * slowness, config };
  await check("answers are linearizable, whatever fails", () => stress(cleanup, mounted, recording, say));
}

/** The tour has the default settings, but an emulated machine stretches the time limits among them. */
function tour({ volume }: Mounted): Promise<void> {
  const defaults = schema.parse({});
  const stretched = Object.fromEntries(TIME_LIMITS.map((name) => [name, defaults[name] * slowness]));
  return tourOn(volume, { cacheMs: NFS_CACHE_MS, slowness, fileCount: NETWORK_FILES, config: stretched }, check);
}

const cleanup = new Cleanup();
try {
  const mounted = await mountOnTwoHosts(cleanup, Nfs.start);
  await (process.env.TOUR ? tour(mounted) : cases(cleanup, mounted));
} finally {
  await cleanup.end();
}
process.stdout.write(`${passed} passed, ${failed} failed, 0 skipped\n`);
process.exit(failed > 0 ? 1 : 0);
