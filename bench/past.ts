/**
 * What reads of the past cost in a captured tree of FILES (20,000) files of which 1 % have changed: the replica's
 * processor time for each, its ratio to that of a live `ls -r`, and the replica's peak of memory during it.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { Cleanup } from "../test/support/cleanup.js";
import { startWorld } from "../test/support/world.js";
import { processorUs } from "./processor-time.js";

const FILES = Number(process.env.FILES ?? 20_000);
const PER_DIRECTORY = 100;

const cleanup = new Cleanup();
try {
  const { client, replica, volume } = await startWorld(cleanup);
  const directoryOf = (at: number) =>
    `${volume}/tree/${Math.floor(at / PER_DIRECTORY ** 2)}/${Math.floor(at / PER_DIRECTORY)}`;
  const fileOf = (at: number) => `${directoryOf(at)}/${at}.txt`;
  await client.snapshots.create("", "empty");
  for (let at = 0; at < FILES; at++) {
    if (at % PER_DIRECTORY === 0) mkdirSync(directoryOf(at), { recursive: true });
    writeFileSync(fileOf(at), `file ${at}\n`.repeat(20));
  }
  await client.snapshots.create("", "full");
  for (let at = 0; at < FILES; at += 100) at % 200 === 0 ? rmSync(fileOf(at)) : writeFileSync(fileOf(at), "changed\n");

  const snapshot = { snapshot: "full" };
  const { history } = client;
  const firstOf = async function* <Item>(items: AsyncIterable<Item>): AsyncGenerator<Item> {
    for await (const item of items) return yield item;
  };
  const entriesOf = async function* (patch: boolean) {
    for await (const { entries } of history.diff("tree", { base: snapshot, patch })) yield* entries;
  };
  const rowsOf = async function* () {
    yield* (await history.usage("", { depth: 2 })).usages;
  };
  const reads: Record<string, () => AsyncIterable<unknown>> = {
    "ls -r": () => client.list("tree", { recursive: true }),
    "ls -r --snapshot": () => history.list("tree", snapshot, { recursive: true }),
    "ls --snapshot": () => history.list("tree", snapshot),
    "ls --snapshot, before the tree": () => history.list("", { snapshot: "empty" }),
    "ls -r --deleted": () => history.deleted("tree", { recursive: true }),
    "log -n 1": () => firstOf(history.operations("tree", { pageSize: 1 })),
    "diff --from": () => entriesOf(false),
    "diff --from -p": () => entriesOf(true),
    du: rowsOf,
  };
  const seconds = (): number => processorUs(replica.pid) / 1e6;
  let liveSeconds: number | undefined;
  for (const [name, read] of Object.entries(reads)) {
    // Resets the peak of resident memory.
    writeFileSync(`/proc/${replica.pid}/clear_refs`, "5");
    const before = seconds();
    let entries = 0;
    for await (const _ of read()) entries += 1;
    const spent = seconds() - before;
    liveSeconds ??= spent;
    const peakMiB = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${replica.pid}/status`, "utf8"))?.[1]) >> 10;
    console.log(
      `${name.padEnd(32)}${String(entries).padStart(8)} entries ${spent.toFixed(2).padStart(8)} s ${(spent / liveSeconds).toFixed(2).padStart(6)} x ${peakMiB} MiB`,
    );
  }
} finally {
  await cleanup.end();
}
