/**
 * `make bench CASE=starts`: the processor time of `safefile stat` and of a replica's start, beside that of an empty
 * Node program. They take turns, so that other load on the machine meets all. COMMAND names an installed `safefile`.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { Cleanup } from "../test/support/cleanup.js";
import { MAIN } from "../test/support/cli.js";
import { startReplica } from "../test/support/replica.js";
import { tempVolume } from "../test/support/volume.js";
import { startWorld } from "../test/support/world.js";
import { processorUs } from "./processor-time.js";

const ROUNDS = Number(process.env.ROUNDS ?? 21);
/** A replica's start takes much longer than the others, so it is measured in every such round. */
const REPLICA_EVERY = 4;
const COMMAND = process.env.COMMAND ?? MAIN;

/** The user and system time of a command and its children. */
async function processorMsOf(words: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<number> {
  const script = 'TIMEFORMAT="%3U %3S"; time "$@" >/dev/null';
  const options = { env: { ...process.env, LC_ALL: "C", ...env } };
  const { stderr } = await promisify(execFile)("bash", ["--norc", "-c", script, "bash", ...words], options);
  const [user = Number.NaN, system = Number.NaN] = stderr.split(" ").map(Number);
  return 1_000 * (user + system);
}

const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]!;

const cleanup = new Cleanup();
try {
  const { client, replica, redis } = await startWorld(cleanup);
  await client.write("a", Buffer.from("a"));
  const stat = [COMMAND, "stat", "a", "--address", replica.address];
  const cache = { XDG_CACHE_HOME: await tempVolume(cleanup) };
  await processorMsOf(stat, cache);
  const replicaMs = async (): Promise<number> => {
    const started = await startReplica({ cleanup, volume: await tempVolume(cleanup), redis: [redis.url] });
    const us = processorUs(started.pid);
    await started.stop();
    return us / 1_000;
  };

  const rows = new Map<string, { ms: number; ratio: number }[]>();
  for (let round = 0; round < ROUNDS; round++) {
    const emptyMs = await processorMsOf([process.execPath, "-e", "0"]);
    const add = (name: string, ms: number) => rows.set(name, [...(rows.get(name) ?? []), { ms, ratio: ms / emptyMs }]);
    add("node -e 0", emptyMs);
    add("safefile stat", await processorMsOf(stat, cache));
    add("the same without its cache", await processorMsOf(stat, { XDG_CACHE_HOME: "", HOME: "" }));
    if (round % REPLICA_EVERY === 0) add("a replica until it is ready", await replicaMs());
  }
  process.stdout.write("| | processor time | times `node -e 0` |\n|---|---|---|\n");
  for (const [name, row] of rows) {
    const ms = median(row.map((each) => each.ms));
    const ratio = median(row.map((each) => each.ratio));
    process.stdout.write(`| ${name} | ${ms.toFixed(0)} ms | ${ratio.toFixed(1)} |\n`);
  }
} finally {
  await cleanup.end();
}
