/**
 * `make bench-network`: durable overwrites of 4 KiB through a replica on GlusterFS and on CephFS, beside the loop that
 * people write by hand, in alternating rounds on the same mount. ROUNDS (5) is their number. Then it counts
 * requests to the server, and what programs get that read past the service.
 */

import { schema } from "../../services/config/config.js";
import { Cleanup } from "../../test/cluster/cleanup.js";
import { Cluster } from "../../test/crash/cluster.js";
import { CephFs } from "../../test/network/cephfs.js";
import { GlusterFs } from "../../test/network/glusterfs.js";
import { mountOnTwoHosts, newDirectory, type Start } from "../../test/network/shared-volume.js";
import { HandLoop } from "../contenders/hand-loop.js";
import { bareProtocol } from "./bare-protocol.js";
import { plainReaders } from "./plain-readers.js";
import { requests } from "./requests.js";

const ROUNDS = Number(process.env.ROUNDS || 5);
const ROUND_MS = 3_000;
/** As in the other benchmarks: V8 compiles a replica's code during its first thousands of calls. */
const WARM_MS = 15_000;
const PATHS = 48;
const CALLERS = [1, 16];
const BYTES = Buffer.alloc(4096, "x");

type Write = (file: string) => Promise<unknown>;

/** Overwrites a second by `callers`, each of which has files of its own. */
async function rate(write: Write, callers: number, ms = ROUND_MS): Promise<number> {
  const each = PATHS / callers;
  const startMs = performance.now();
  let count = 0;
  const call = async (caller: number): Promise<void> => {
    for (let n = 0; performance.now() < startMs + ms; n++, count++) await write(`d/${caller + callers * (n % each)}`);
  };
  await Promise.all(Array.from({ length: callers }, (_, caller) => call(caller)));
  return (count * 1000) / (performance.now() - startMs);
}

const median = (numbers: readonly number[]): number =>
  numbers.toSorted((left, right) => left - right)[numbers.length >> 1] as number;

async function measure(name: string, start: Start): Promise<void> {
  const cleanup = new Cleanup();
  try {
    const { volume } = await mountOnTwoHosts(cleanup, start);
    const [mount] = await newDirectory(volume);
    // The defaults, in place of the short terms of tests.
    const { heartbeatMs, leaseMs, incarnationDeadMs } = schema.parse({});
    const { running } = await Cluster.start(cleanup, 1, { heartbeatMs, leaseMs, incarnationDeadMs }, mount);
    const loop = new HandLoop(`${mount}/by-hand`);
    const hand: Write = (file) => loop.write(file, BYTES);
    const safefile: Write = async (file) => running[0]?.client.write(file, BYTES);
    const bare = bareProtocol(`${mount}/bare`, BYTES);
    // The second time replaces files.
    for (const write of [hand, safefile, bare, hand, safefile, bare])
      await Promise.all(Array.from({ length: PATHS }, (_, at) => write(`d/${at}`)));
    for (const write of [hand, safefile]) await rate(write, 16, WARM_MS);
    for (const callers of CALLERS) {
      const rounds: Record<"hand" | "safefile" | "bare", number>[] = [];
      for (let round = 0; round < ROUNDS; round++)
        rounds.push({
          hand: await rate(hand, callers),
          safefile: await rate(safefile, callers),
          bare: await rate(bare, callers),
        });
      const ratio = median(rounds.map((each) => each.safefile / each.hand));
      const bound = median(rounds.map((each) => each.bare / each.hand));
      const [byHand, bySafefile] = [rounds.map((each) => each.hand), rounds.map((each) => each.safefile)];
      process.stdout.write(
        `${name}, ${callers} callers: Safefile ${median(bySafefile).toFixed(0)} a second, by hand ${median(byHand).toFixed(0)}: ${ratio.toFixed(2)} times; the protocol's calls alone ${bound.toFixed(2)} times\n`,
      );
    }
    await running[0]?.replica.stop();
    for (const line of [await requests(volume), ...(await plainReaders(volume))])
      process.stdout.write(`${name}, ${line}\n`);
  } finally {
    await cleanup.end();
  }
}

await measure("GlusterFS", GlusterFs.start);
await measure("CephFS", CephFs.start);
