import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdir, open, readdir, readFile, stat } from "node:fs/promises";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { SafefileClient } from "@safefile/client";
import { Cluster } from "../crash/cluster.js";
import { Cleanup } from "../support/cleanup.js";
import { Disk, type FileSystem, whyNoDisk } from "./disk.js";
import { ABSENT, digestOf, MixedWriter, MODES } from "./mixed-writer.js";

const CUTS = Number(process.env.SAFEFILE_TEST_CUTS_UNRECOVERED ?? 6);
const FILE_SYSTEMS = (process.env.SAFEFILE_TEST_FILE_SYSTEMS ?? "ext4,xfs").split(",") as FileSystem[];
/** File systems that write names to the disk in the order in which they were changed. */
const ORDERED: readonly FileSystem[] = ["ext4", "xfs"];
const WRITERS = 6;
/** The journals keep all writes, so a new disk is begun now and then. */
const DISK_CUTS_MAX = 50;
const REPORTED_MAX = 5;
/** So many changes end before each cut at least, however slow the machine is. */
const CHANGES_MIN = 4;

/** Another program on the same disk that flushes its own file. This makes the newest names of all files durable. */
async function flushNowAndThen(file: string, until: AbortSignal, onFlushed: () => void): Promise<void> {
  await using handle = await open(file, "w");
  while (!until.aborted) {
    await handle.write(`${performance.now()}\n`);
    await handle.sync();
    onFlushed();
    await sleep(Math.random() * 10);
  }
}

/** Lists files in `root` with content that they never had. */
async function wrongIn(root: string, writers: readonly MixedWriter[]): Promise<string[]> {
  const wrong: string[] = [];
  const missing = new Set<string>();
  for (const [name, may] of writers.flatMap(({ states }) => [...states])) {
    const at = path.join(root, name);
    const bytes = await readFile(at).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
      return undefined;
    });
    if (!bytes) missing.add(name);
    if (!may.has(bytes ? digestOf(bytes) : ABSENT)) {
      const zeros = bytes?.filter((byte) => byte === 0).length ?? 0;
      wrong.push(`${name} ${bytes ? `has ${bytes.length} bytes, ${zeros} of them zero` : "is missing"}`);
    }
    const mode = bytes && (await stat(at)).mode & 0o777;
    if (mode !== undefined && !MODES.includes(mode)) wrong.push(`${name} has mode ${mode.toString(8)}`);
  }
  for (const names of writers.flatMap(({ moved }) => moved))
    if (names.every((name) => missing.has(name))) wrong.push(`${names.join(" and ")} are both missing`);
  return wrong;
}

async function cutPower(t: TestContext, cleanup: Cleanup, fileSystem: FileSystem, cuts: number): Promise<void> {
  const disk = Disk.make(cleanup, fileSystem);
  const volume = path.join(disk.live, "volume");
  await mkdir(volume);
  // No checkpoints, because a checkpoint makes everything durable and would hide a missing flush.
  // The writers do not retry, so their leases must outlast the pause of a cut.
  const cluster = await Cluster.start(cleanup, 1, { checkpointMs: 3_600_000, leaseMs: 10_000 }, volume);
  const [client] = cluster.clients as [SafefileClient];
  const writers = Array.from({ length: WRITERS }, (_, at) => new MixedWriter(client, `writer-${at}`));
  await Promise.all(writers.map((writer) => writer.begin()));
  execFileSync("sync", ["-f", volume]);

  const done = new AbortController();
  cleanup.defer(() => done.abort());
  const made = { changes: 0, flushes: 0 };
  const more = async (what: keyof typeof made, count: number): Promise<void> => {
    for (const goal = made[what] + count; made[what] < goal && !done.signal.aborted; ) await sleep(5);
  };
  const work = Promise.all([
    flushNowAndThen(path.join(disk.live, "other"), done.signal, () => made.flushes++),
    ...writers.map(async (writer) => {
      for (; !done.signal.aborted; made.changes++) await writer.change();
    }),
  ]);
  work.catch(() => done.abort());
  const found: string[] = [];
  let damaged = 0;
  for (let cut = 1; cut <= cuts && !done.signal.aborted; cut++) {
    await more("changes", CHANGES_MIN);
    // The first flush may have begun before those changes.
    await more("flushes", 2);
    await sleep(Math.random() * 100);
    const looking = new Cleanup();
    try {
      const root = path.join(disk.cut().mount(looking), "volume");
      assert((await readdir(root)).includes(".safefile"));
      const wrong = await wrongIn(root, writers);
      if (wrong.length > 0) damaged += 1;
      found.push(...wrong.map((each) => `cut ${cut}: ${each}`));
    } finally {
      await looking.end();
    }
  }
  done.abort();
  await work;
  const counts = new Map<string, number>();
  for (const writer of writers)
    for (const [kind, count] of writer.done) counts.set(kind, (counts.get(kind) ?? 0) + count);
  t.diagnostic(`${cuts} cuts on ${fileSystem}, changes: ${[...counts].map((each) => each.join(" ")).join(", ")}`);
  assert(
    found.length === 0,
    `I2: neither old nor new after ${damaged} of ${cuts} cuts:\n${found.slice(0, REPORTED_MAX).join("\n")}`,
  );
}

for (const fileSystem of FILE_SYSTEMS.filter((each) => ORDERED.includes(each))) {
  const skip = whyNoDisk(fileSystem) ?? false;
  test(`I2: after ${CUTS} power cuts on ${fileSystem} other programs read whole files before any replica starts`, {
    skip,
    timeout: 300_000 + CUTS * 10_000,
  }, async (t) => {
    for (let left = CUTS; left > 0; left -= DISK_CUTS_MAX) {
      const cleanup = new Cleanup();
      try {
        await cutPower(t, cleanup, fileSystem, Math.min(left, DISK_CUTS_MAX));
      } finally {
        await cleanup.end();
      }
    }
  });
}
