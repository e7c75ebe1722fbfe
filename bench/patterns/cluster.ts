import type { Cleanup } from "../../test/support/cleanup.js";
import { type Findings, median } from "../load.js";
import { digits } from "../report.js";
import { etcd } from "../servers.js";
import { ROUNDS, WARM_MS } from "../settings.js";
import { Callers, type Store } from "./callers.js";
import { CLUSTER_CALLERS, CLUSTER_COLUMNS, PATTERNS, type Pattern } from "./patterns.js";
import { startReplicas } from "./replicas.js";
import { Rounds, TURN_MS, type Turn } from "./rounds.js";

const FILES_PER_ROUND = 700;

/** The writer of "watch" has a fixed rate, so there the delay counts. */
const costOf = (pattern: Pattern, { perSecond, p50Ms }: Findings): number =>
  pattern === "watch" ? p50Ms : 1 / perSecond;

async function prepared(store: Omit<Store, "files">, warmMs: number): Promise<Turn> {
  const callers = new Callers({ ...store, files: FILES_PER_ROUND * ROUNDS });
  await callers.prepare(CLUSTER_CALLERS, warmMs);
  return (pattern) => callers.run(pattern, CLUSTER_CALLERS, TURN_MS, FILES_PER_ROUND);
}

/** What programs do, at one replica, at three, and at three members of etcd. */
export async function cluster(cleanup: Cleanup, directory: string): Promise<string> {
  const environment = { cleanup, directory };
  const { addresses, pids, version } = await etcd(environment, 3);
  const patterns = Object.keys(PATTERNS) as Pattern[];
  const rounds = new Rounds(patterns, CLUSTER_COLUMNS);
  await rounds.run({
    one: await prepared(await startReplicas(environment, 1), WARM_MS / 2),
    // V8 compiles the code in each of the three processes.
    three: await prepared(await startReplicas(environment, 3), (3 * WARM_MS) / 2),
    etcd: await prepared({ peer: "etcd", addresses, pids }, WARM_MS / 10),
  });
  const ratiosOf = (pattern: Pattern, column: keyof typeof CLUSTER_COLUMNS): number[] =>
    (column === "etcd" ? [] : rounds.of(pattern, column)).map(
      (ours, round) => costOf(pattern, ours) / costOf(pattern, rounds.of(pattern, "etcd")[round] as Findings),
    );
  const ratios = patterns.map((pattern) => median(ratiosOf(pattern, "three")));
  const mean = ratios.reduce((product, ratio) => product * ratio) ** (1 / ratios.length);
  return `${ROUNDS} rounds of ${TURN_MS} ms by ${CLUSTER_CALLERS} callers, with files of 1 KiB.
Time for the same work, in that of etcd in the same round (lowest–highest), operations a second,
latency p50 / p99, processor time of the servers for one operation. For watchers the ratio is that of the delays.

${rounds.table(ratiosOf)}

Three replicas take ${digits(mean)} times as long as etcd (geometric mean), and at worst ${digits(Math.max(...ratios))} times.

- etcd: ${version}`;
}
