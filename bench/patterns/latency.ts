import { execFileSync, spawn, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, statSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { until } from "../../services/model/async/waiting.js";
import { type Cleanup, endWithParent } from "../../test/support/cleanup.js";
import type { Findings } from "../load.js";
import { LeftOutError } from "../peers.js";
import { ROUNDS, WARM_MS } from "../settings.js";
import { Callers } from "./callers.js";
import { LATENCY_COLUMNS, type Pattern } from "./patterns.js";
import { startReplicas } from "./replicas.js";
import { Rounds, TURN_MS } from "./rounds.js";

const EXAMPLE = "/usr/share/doc/libfuse3-dev/examples/passthrough_ll.c";
const DELAY = fileURLToPath(new URL("../../../bench/patterns/delay.c", import.meta.url));
const PATTERNS: readonly Pattern[] = ["list", "rested", "busy", "create", "transaction", "queue", "own-lock"];
const BY_HAND: readonly Pattern[] = ["rested", "create"];
const MANY = { callers: 32, rested: 250 };
const ONE = { callers: 1, rested: 50 };

/** Mounts a new directory whose changes each wait 5 ms. */
async function mountDelayed(cleanup: Cleanup, directory: string): Promise<string> {
  if (process.getuid?.() !== 0 || !existsSync(EXAMPLE) || spawnSync("gcc", ["--version"]).error)
    throw new LeftOutError("it needs root, gcc, and libfuse3-dev with its examples");
  const [program = "", server = "", mount = ""] = ["delay", "server", "mount"].map((each) =>
    path.join(directory, each),
  );
  const wrapped = "-Wl,--wrap=fuse_session_new,--wrap=fuse_session_loop_mt_32";
  execFileSync("gcc", ["-O2", "-w", "-I/usr/include/fuse3", EXAMPLE, DELAY, wrapped, "-lfuse3", "-o", program]);
  for (const each of [server, mount]) mkdirSync(each);
  const child = spawn(program, ["-f", "-o", `source=${server},xattr,timeout=3`, mount], { stdio: "inherit" });
  endWithParent(child);
  cleanup.defer(() => {
    spawnSync("umount", ["-l", mount]);
    child.kill("SIGKILL");
  });
  if (!(await until({ attemptsMax: 200, pauseMs: 50 }, () => statSync(mount).dev !== statSync(server).dev)))
    throw new Error(`${mount} was not mounted`);
  return mount;
}

/** One replica on a volume with the waits of a file server, beside a program that writes by hand on the same mount. */
export async function latency(cleanup: Cleanup, directory: string): Promise<string> {
  const mount = await mountDelayed(cleanup, directory);
  const files = (MANY.rested + ONE.rested) * ROUNDS;
  const ours = new Callers({ ...(await startReplicas({ cleanup, directory }, 1, mount)), files });
  const hand = new Callers({ peer: "hand", addresses: [path.join(mount, "hand")], pids: [], files });
  for (const each of [hand, ours]) await each.prepare(MANY.callers, WARM_MS / 3);
  const turn = (of: Callers, load: typeof ONE) => (pattern: Pattern) =>
    of === ours || BY_HAND.includes(pattern) ? of.run(pattern, load.callers, TURN_MS, load.rested) : undefined;
  const rounds = new Rounds(PATTERNS, LATENCY_COLUMNS);
  await rounds.run({
    many: turn(ours, MANY),
    manyByHand: turn(hand, MANY),
    one: turn(ours, ONE),
    oneByHand: turn(hand, ONE),
  });
  const byHand = rounds.of("rested", "oneByHand");
  const table = rounds.table((pattern, column) =>
    column === "one" ? rounds.of(pattern, column).map(({ p50Ms }, at) => p50Ms / (byHand[at] as Findings).p50Ms) : [],
  );
  return `${ROUNDS} rounds of ${TURN_MS} ms, with files of 1 KiB. Each change or flush waits 5 ms, and each open 0.5 ms.
One caller's latency, in that of an overwrite by hand (lowest–highest), operations a second,
latency p50 / p99, processor time of the servers for one operation.

${table}`;
}
