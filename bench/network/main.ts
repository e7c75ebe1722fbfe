/**
 * `make bench CASE=network`: durable overwrites of 4 KiB through a replica on GlusterFS and on CephFS, beside the loop
 * that people write by hand, in alternating rounds on the same mount. ROUNDS (5) is their number. Then it counts
 * requests to the server, and what programs get that read past the service.
 */

import { schema } from "../../services/config/config.js";
import { Cluster } from "../../test/crash/cluster.js";
import { CephFs } from "../../test/network/cephfs.js";
import { GlusterFs } from "../../test/network/glusterfs.js";
import { mountOnTwoHosts, newDirectory, type Start } from "../../test/network/shared-volume.js";
import { Cleanup } from "../../test/support/cleanup.js";
import { HandLoop } from "../contenders/hand-loop.js";
import { coldBesideHot } from "../figures/cold-paths.js";
import { bareProtocol } from "./bare-protocol.js";
import { bareService } from "./bare-service.js";
import { plainReaders } from "./plain-readers.js";
import { coldRequests, requests } from "./requests.js";

const ROUNDS = Number(process.env.ROUNDS || 5);
const ROUND_MS = 3_000;
/** As in the other benchmarks: V8 compiles a replica's code during its first thousands of calls. */
const WARM_MS = 15_000;
const PATHS = 48;
const COLD_PATHS = 400;
/** With ONLY=cold, it only compares cold paths with hot ones. */
const IS_WHOLE = process.env.ONLY !== "cold";
const CALLERS = [1, 16];
const BYTES = Buffer.alloc(4096, "x");

type Write = (file: string) => Promise<unknown>;
type Round = Record<"hand" | "safefile" | "bare" | "served", number>;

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

function summary(rounds: readonly Round[]): string {
  const perSecond = (name: keyof Round): string => median(rounds.map((each) => each[name])).toFixed(0);
  const times = (name: keyof Round): string => {
    const ratios = rounds.map((each) => each[name] / each.hand);
    return `${median(ratios).toFixed(2)} times (${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)})`;
  };
  return `Safefile ${perSecond("safefile")} a second, by hand ${perSecond("hand")}: ${times("safefile")}; the protocol's calls alone ${times("bare")}, behind gRPC ${times("served")}`;
}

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
    const overwrite = bareProtocol(`${mount}/bare`);
    const call = await bareService(cleanup, `${mount}/served`);
    const bare: Write = (file) => overwrite(file, BYTES);
    const served: Write = (file) => call(file, BYTES);
    // The second time replaces files.
    for (const write of [hand, safefile, bare, served, hand, safefile, bare, served])
      await Promise.all(Array.from({ length: PATHS }, (_, at) => write(`d/${at}`)));
    for (const write of IS_WHOLE ? [hand, served, safefile] : [safefile]) await rate(write, 16, WARM_MS);
    for (const callers of IS_WHOLE ? CALLERS : []) {
      const rounds: Round[] = [];
      for (let round = 0; round < ROUNDS; round++)
        rounds.push({
          hand: await rate(hand, callers),
          safefile: await rate(safefile, callers),
          bare: await rate(bare, callers),
          served: await rate(served, callers),
        });
      process.stdout.write(`${name}, ${callers} callers: ${summary(rounds)}\n`);
    }
    for (const { what, value } of await coldBesideHot(running[0]!.client, COLD_PATHS, ROUNDS))
      process.stdout.write(`${name}, ${what}: ${value}\n`);
    await running[0]?.replica.stop();
    const lines = [await coldRequests(volume)];
    if (IS_WHOLE) lines.push(await requests(volume), ...(await plainReaders(volume)));
    for (const line of lines) process.stdout.write(`${name}, ${line}\n`);
  } finally {
    await cleanup.end();
  }
}

await measure("GlusterFS", GlusterFs.start);
await measure("CephFS", CephFs.start);
