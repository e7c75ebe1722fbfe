/** Captures a tree of real files beside `restic backup`, and a million small files for the memory. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { CaptureState, type SafefileClient } from "@safefile/client";
import type { Cleanup } from "../../test/support/cleanup.js";
import { run, usageOf } from "../contenders/job.js";
import { Restic } from "../contenders/restic.js";
import { startSafefile } from "../contenders/safefile.js";
import { LeftOutError } from "../peers.js";
import type { Figure, Measure } from "./figure.js";

const FILES = Number(process.env.SAFEFILE_BENCH_CAPTURED ?? 100_000);
const MANY_FILES = Number(process.env.SAFEFILE_BENCH_CAPTURED_MANY ?? 1_000_000);
/** The real files are the first ones of these directories. */
const SOURCES = (process.env.SAFEFILE_BENCH_CAPTURED_FROM ?? "/usr/include,/usr/share,/usr/lib,/usr/local").split(",");
const CHANGED_EVERY = 100;
const FILES_A_DIRECTORY = 1_000;
const PROBE_MS = 20;

interface Cost {
  readonly seconds: number;
  readonly processorSeconds: number;
}

function* filesIn(directory: string): Generator<string> {
  for (const entry of fs.existsSync(directory) ? fs.readdirSync(directory, { withFileTypes: true }) : []) {
    const name = path.join(directory, entry.name);
    if (entry.isDirectory()) yield* filesIn(name);
    else if (entry.isFile()) yield name;
  }
}

export function copyRealFiles(tree: string, count = FILES): { files: string[]; sizeBytes: number } {
  const copied = { files: [] as string[], sizeBytes: 0 };
  for (const source of SOURCES)
    for (const name of filesIn(source)) {
      if (copied.files.length === count) return copied;
      const target = path.join(tree, name);
      fs.mkdirSync(path.dirname(target), { recursive: true });
      fs.copyFileSync(name, target);
      copied.files.push(target);
      copied.sizeBytes += fs.statSync(target).size;
    }
  return copied;
}

async function startOn(cleanup: Cleanup, directory: string) {
  const { clients, replicas } = await startSafefile({ cleanup, directory }, 1);
  const client = clients[0] as SafefileClient;
  const pid = replicas[0]?.pid;
  const timed = async (work: () => Promise<unknown>): Promise<Cost> => {
    // Nobody pays for what was written before.
    await run({ command: ["sync", "-f", directory] });
    const before = await usageOf(pid);
    const startMs = performance.now();
    await work();
    const seconds = (performance.now() - startMs) / 1000;
    return { seconds, processorSeconds: (await usageOf(pid))!.processorSeconds - before!.processorSeconds };
  };
  const capture = async (): Promise<void> => {
    const { progress, problems } = await client.captures.run("tree");
    assert.equal(progress?.state, CaptureState.SUCCEEDED, JSON.stringify(problems));
  };
  return { client, timed, capture, peakMiB: async () => Math.round((await usageOf(pid))!.maxRssMiB) };
}

/** The times of the calls that one caller makes during `work`, sorted. */
async function probed(client: SafefileClient, work: Promise<unknown>): Promise<number[]> {
  const timesMs: number[] = [];
  for (const over = work.then(() => true); !(await Promise.race([over, sleep(PROBE_MS)])); ) {
    const startMs = performance.now();
    await client.stat("tree");
    timesMs.push(performance.now() - startMs);
  }
  return timesMs.sort((left, right) => left - right);
}

function compared(what: string, theirs: Cost, own: Cost): Figure {
  const pair = (key: keyof Cost): string =>
    `${own[key].toFixed(1)} / ${theirs[key].toFixed(1)} s = ${(own[key] / theirs[key]).toFixed(2)}`;
  return { what, value: `${pair("seconds")}; processor ${pair("processorSeconds")}` };
}

async function realFiles(cleanup: Cleanup, directory: string): Promise<Figure[]> {
  const restic = await Restic.installed();
  if (restic instanceof LeftOutError) return [{ what: "real files, beside restic", value: restic.message }];
  const tree = path.join(directory, "volume/tree");
  const repository = path.join(directory, "repository");
  const { files, sizeBytes } = copyRealFiles(tree);
  const { client, timed, capture, peakMiB } = await startOn(cleanup, directory);
  await run({ command: ["sync", "-f", directory] });
  const backup = await restic.backup(tree, repository);
  let timesMs: number[] = [];
  const first = await timed(async () => {
    timesMs = await probed(client, capture());
    // Large files are objects at first. This packs them, as restic has done.
    await client.snapshots.create("tree", "first", { skipCapture: true });
  });
  for (let at = 0; at < files.length; at += CHANGED_EVERY) fs.appendFileSync(files[at]!, "changed\n");
  await run({ command: ["sync", "-f", directory] });
  const again = await restic.backupAgain(tree, repository);
  const second = await timed(capture);
  const snapshot = await timed(() => client.snapshots.create("tree", "unchanged"));
  const msAt = (share: number): string => timesMs[Math.floor(share * (timesMs.length - 1))]?.toFixed(0) ?? "-";
  return [
    { what: "real files", value: `${files.length.toLocaleString("en")}, ${(sizeBytes / 1e6).toFixed(0)} MB` },
    { what: "peer", value: restic.version },
    compared("first capture, until all is packed / first restic backup", backup, first),
    compared("with 1 % changed: capture / restic backup", again, second),
    compared("a snapshot of the unchanged tree / that restic backup", again, snapshot),
    {
      what: "StatFile during the first capture: p50, p99, longest",
      value: `${[0.5, 0.99, 1].map(msAt).join(", ")} ms`,
    },
    { what: "highest memory: the replica / restic", value: `${await peakMiB()} / ${Math.round(backup.maxRssMiB)} MiB` },
  ];
}

async function manyFiles(cleanup: Cleanup, directory: string): Promise<Figure> {
  const nameOf = (at: number) =>
    `${directory}/volume/tree/directory-${Math.floor(at / FILES_A_DIRECTORY)}/file-${at}.txt`;
  for (let at = 0; at < MANY_FILES; at++) {
    if (at % FILES_A_DIRECTORY === 0) fs.mkdirSync(path.dirname(nameOf(at)), { recursive: true });
    fs.writeFileSync(nameOf(at), `the words of file ${at}\n`.repeat(20));
  }
  const { timed, capture, peakMiB } = await startOn(cleanup, directory);
  const costs = [await timed(capture)];
  for (let at = 0; at < MANY_FILES; at += CHANGED_EVERY) fs.appendFileSync(nameOf(at), "changed\n");
  costs.push(await timed(capture));
  const times = costs.map((each) => `${each.seconds.toFixed(1)} s (processor ${each.processorSeconds.toFixed(1)} s)`);
  const what = `${MANY_FILES.toLocaleString("en")} small files: first capture, second with 1 % changed, highest memory`;
  return { what, value: `${times.join(", ")}, ${await peakMiB()} MiB` };
}

export const capture: Measure = async (cleanup, directory) => [
  ...(FILES > 0 ? await realFiles(cleanup, path.join(directory, "real")) : []),
  ...(MANY_FILES > 0 ? [await manyFiles(cleanup, path.join(directory, "many"))] : []),
];
