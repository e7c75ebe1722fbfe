/** Transfers fill a slow link, while the same client writes and holds a lock. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { truncate, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, before, describe, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { ROOT } from "../../scripts/test/files.js";
import { Driver } from "../conformance/driver.js";
import { ALL_REQUIRED, type Language, languages } from "../conformance/languages.js";
import { codeOf } from "../install/machine.js";
import { Cleanup } from "../support/cleanup.js";
import { startWorld, type World } from "../support/world.js";
import { type SlowLink, startSlowLink } from "./slow-link.js";

const TRANSFERS = 16;
const LARGE_BYTES = 1024 ** 3;
/** More than passes in a trial. Some drivers keep a content in memory. */
const UPLOAD_BYTES = 4 * 1024 ** 2;
/** In the first seconds the transfers begin, and the replica measures the link. No call may fail then, either. */
const RAMP_MS = 3_000;
/** Longer than the keepalive of both ends, and than the default time to live of a lock. */
const LONG_MS = 45_000;
const SHORT_MS = 7_000;
const WRITE_MS_MAX = 5_000;
const WRITE_PAUSE_MS = 200;
/** The transfers together must get this part of the link. */
const USE_MIN = 0.6;
const BUILD_MS_MAX = 25 * 60_000;

const libraries = languages().filter(({ name }) => name !== "typescript-lowest");
const BARE = "bare stubs";
const bare = libraries
  .filter(({ name }) => name === "python")
  .map((python) => ({
    ...python,
    name: BARE,
    cwd: ROOT,
    driver: [
      ...["env", "PYTHONPATH=clients/python", ".tools/python/venv/bin/python", "test/availability/bare_stubs.py"],
      codeOf("docs/programs.md", "loadBalancingConfig"),
    ],
  }));
const clients = [...libraries, ...bare].filter(({ missing }) => ALL_REQUIRED || !missing);

const cleanup = Cleanup.of({ after });
let world: World;
before(
  async () => {
    for (const { build, cwd } of clients) if (build) await promisify(execFile)(build[0]!, build.slice(1), { cwd });
    world = await startWorld(cleanup);
    await writeFile(path.join(world.volume, "large"), "");
    await truncate(path.join(world.volume, "large"), LARGE_BYTES);
  },
  { timeout: BUILD_MS_MAX },
);

interface Trial {
  /** The rate of each direction that gets transfers, in Mbit/s. */
  readonly down?: number;
  readonly up?: number;
  readonly ms: number;
  /** The time to live of the lock, which a short trial must outlast. */
  readonly ttlMs?: number;
}

let trialCount = 0;

async function run(t: TestContext, { driver: command, cwd }: Language, { down, up, ms, ttlMs }: Trial): Promise<void> {
  const own = Cleanup.of(t);
  const link = await startSlowLink(own, world.replica.address, (down ?? up)!, (up ?? down)!);
  const driver = new Driver(command, cwd, own);
  const directory = `trial-${trialCount++}`;
  const tell = (verb: string, args: object) => driver.tell({ verb, client: "main", args });
  const must = async (verb: string, args: object) => {
    const { value, error } = await tell(verb, args);
    return value ?? assert.fail(`${verb}: ${JSON.stringify(error)}`);
  };
  await must("open", { addresses: [link.address], retry: { attemptsMax: 1 } });
  const { lockId } = await must("hold", { targets: [{ path: `${directory}/leader` }], handle: "lock", ttlMs });

  const ended: unknown[] = [];
  const content = { fill: { size: UPLOAD_BYTES, seed: 1 } };
  for (let at = 0; at < TRANSFERS; at++) {
    const upload = { path: `${directory}/${at}`, content, source: "stream", declare: false };
    if (down) void tell("download", { path: "large" }).then((answer) => ended.push(answer));
    if (up) void tell("upload", upload).then((answer) => ended.push(answer));
  }
  /** Returns how long the slowest write took. */
  const writeFor = async (forMs: number): Promise<number> => {
    let slowestMs = 0;
    for (const endMs = performance.now() + forMs; performance.now() < endMs; await sleep(WRITE_PAUSE_MS)) {
      const startMs = performance.now();
      await must("write", { path: `${directory}/leader`, content: { text: "x" }, lockId });
      slowestMs = Math.max(slowestMs, performance.now() - startMs);
    }
    return Math.round(slowestMs);
  };
  const firstMs = await writeFor(RAMP_MS);
  const shares = [down && shareMeter(link.down, down), up && shareMeter(link.up, up)].filter((each) => !!each);
  const slowestMs = await writeFor(ms);

  const found = shares.map((measure) => measure());
  const said = found.map(({ use, least }) => `use ${use.toFixed(2)}, least share ${least.toFixed(2)}`).join("; ");
  t.diagnostic(`${t.name}: ${said}; slowest write ${firstMs} ms at first, then ${slowestMs} ms`);
  assert.deepEqual(ended, []);
  assert.deepEqual(await must("held", { handle: "lock" }), { lost: false });
  assert.ok(slowestMs < WRITE_MS_MAX, `a write took ${slowestMs} ms`);
  // A PING cannot tell which direction has delayed it, so two full directions get less of their link.
  const part = down && up ? 0.5 : 1;
  for (const { use, least } of found) assert.ok(use >= part * USE_MIN && least >= part * 0.5, said);
}

/** The function tells which part of the link the transfers have used since now, and the least one of its share. */
function shareMeter({ streamBytes }: SlowLink["down"], mbit: number): () => { use: number; least: number } {
  const [earlier, startMs] = [new Map(streamBytes), performance.now()];
  return () => {
    const moved = [...streamBytes].map(([stream, bytes]) => bytes - (earlier.get(stream) ?? 0));
    const transfers = moved.sort((left, right) => right - left).slice(0, TRANSFERS);
    const linkBytes = 125 * mbit * (performance.now() - startMs);
    const use = transfers.reduce((sum, bytes) => sum + bytes) / linkBytes;
    return { use, least: (transfers[TRANSFERS - 1] ?? 0) / (linkBytes / TRANSFERS) };
  };
}

describe("16 downloads at 2 Mbit/s", { concurrency: true }, () => {
  for (const client of clients) test(client.name, (t) => run(t, client, { down: 2, ms: LONG_MS }));
});

describe("16 downloads at 100 Mbit/s", () => {
  for (const client of clients) test(client.name, (t) => run(t, client, { down: 100, ms: SHORT_MS, ttlMs: 6_000 }));
});

describe("16 uploads at 2 Mbit/s", { concurrency: true }, () => {
  for (const client of clients.filter(({ name }) => name !== BARE))
    test(client.name, (t) => run(t, client, { up: 2, ms: LONG_MS }));
});

describe("16 downloads at 20 Mbit/s beside 16 uploads at 2 Mbit/s", () => {
  for (const client of clients.filter(({ name }) => name === "typescript"))
    test(client.name, (t) => run(t, client, { down: 20, up: 2, ms: 20_000 }));
});
