/** A rebuild of real files beside `restic restore`, what a mirror costs writers, and the requests that it makes. */
import fs from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { SafefileClient } from "@safefile/client";
import { startProxy } from "../../test/mirror/proxy.js";
import { mirrored } from "../../test/mirror/rebuild/origin.js";
import { startS3, whyNoS3 } from "../../test/mirror/s3.js";
import { Cleanup } from "../../test/support/cleanup.js";
import type { Replica } from "../../test/support/replica.js";
import { contentOf } from "../contender.js";
import { bytesIn, type Figures, run, timed } from "../contenders/job.js";
import { Restic } from "../contenders/restic.js";
import { startSafefile, unary } from "../contenders/safefile.js";
import { median, Worker } from "../load.js";
import { LeftOutError } from "../peers.js";
import { copyRealFiles } from "./capture.js";
import type { Figure, Measure } from "./figure.js";

const FILES = Number(process.env.SAFEFILE_BENCH_REBUILT ?? 100_000);
/** The default `compactMs`. */
const WRITE_MS = Number(process.env.SAFEFILE_BENCH_MIRROR_WRITE_MS ?? 300_000);
/** The period begins after this part of one, so that the first compaction ends within it. */
const EARLY_SHARE = 0.4;
/** For each of the idle and the busy volume. An idle replica seals its audit trail once a minute. */
const REQUESTS_MS = Number(process.env.SAFEFILE_BENCH_MIRROR_REQUESTS_MS ?? 70_000);
const ROUNDS = Number(process.env.SAFEFILE_BENCH_ROUNDS ?? 3);
const CALLERS = 16;
const WARM_MS = 10_000;
/** Far below the life of a lease, so a replica does not notice that it was suspended. */
const TURN_MS = 1_000;
/** The least that the setting takes, so that many shipments fit into the time. */
const SHORT_MIRROR_MS = 10_000;
const SERVER = fileURLToPath(new URL("../../services/server/main.js", import.meta.url));

const megabytes = (sizeBytes: number): string => `${Math.round(sizeBytes / 1e6).toLocaleString("en")} MB`;

function mirrorIn(directory: string): { SAFEFILE_MIRROR_URL: string } {
  fs.mkdirSync(path.join(directory, "mirror"), { recursive: true });
  return { SAFEFILE_MIRROR_URL: pathToFileURL(path.join(directory, "mirror")).href };
}

/** Runs `work` beside a replica that ends afterwards, so that its background work costs no later measurement. */
async function served<T>(
  directory: string,
  env: Record<string, string>,
  work: (client: SafefileClient, replica: Replica) => Promise<T>,
) {
  const cleanup = new Cleanup();
  try {
    const { clients, replicas } = await startSafefile({ cleanup, directory }, 1, env);
    return await work(clients[0]!, replicas[0]!);
  } finally {
    await cleanup.end();
  }
}

async function rebuilds(directory: string): Promise<Figure[]> {
  const restic = await Restic.installed();
  if (restic instanceof LeftOutError) return [{ what: "real files, beside restic", value: restic.message }];
  const at = (name: string): string => path.join(directory, name);
  const { files, sizeBytes } = copyRealFiles(at("volume/tree"), FILES);
  const env = mirrorIn(directory);
  await served(directory, env, async (client) => {
    await client.captures.run("");
    await mirrored(client);
  });
  await restic.backup(at("volume/tree"), at("repository"));
  fs.rmSync(at("volume"), { recursive: true });
  const [theirs, own]: [Figures[], Figures[]] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    // Each gets a new directory: ext4 is slow to reuse the inodes that were freed a moment ago.
    const restore = async () => theirs.push(await restic.restore(at("repository"), at(`restored-${round}`)));
    // Without the variables of the benchmark, which the server would refuse as unknown settings.
    const command = [
      "env",
      "-i",
      process.execPath,
      SERVER,
      "rebuild",
      at(`rebuilt-${round}`),
      "--from",
      env.SAFEFILE_MIRROR_URL,
    ] as const;
    const rebuild = async () => own.push(await timed(sizeBytes, { command, synced: directory }));
    for (const each of round % 2 === 0 ? [restore, rebuild] : [rebuild, restore]) {
      await run({ command: ["sync", "-f", directory] });
      await each();
    }
  }
  const of = (all: Figures[], key: keyof Figures): number => median(all.map((each) => each[key]));
  const pair = (key: "seconds" | "processorSeconds"): string =>
    `${of(own, key).toFixed(1)} / ${of(theirs, key).toFixed(1)} s = ` +
    median(own.map((each, round) => each[key] / theirs[round]![key])).toFixed(2);
  return [
    { what: "peer", value: restic.version },
    {
      what: "real files; their mirror",
      value: `${files.length.toLocaleString("en")}, ${megabytes(sizeBytes)}; ${megabytes(await bytesIn(at("mirror")))}`,
    },
    {
      what: "rebuild from a directory, with the history / restic restore; both until all is on the disk",
      value: `${pair("seconds")}; processor ${pair("processorSeconds")}`,
    },
    {
      what: "highest memory: the rebuild / restic",
      value: `${Math.round(of(own, "maxRssMiB"))} / ${Math.round(of(theirs, "maxRssMiB"))} MiB`,
    },
  ];
}

/** A replica under load, which is suspended outside its turns. */
class Side {
  private readonly worker: Worker;

  constructor(
    client: SafefileClient,
    private readonly replica: Replica,
  ) {
    this.worker = new Worker(unary([client]));
    replica.signal("SIGSTOP");
  }

  /** Returns the writes a second. */
  async turn(): Promise<number> {
    this.replica.signal("SIGCONT");
    const load = { workload: "write", concurrency: CALLERS, paths: 1_000, sizeBytes: 4096, ms: TURN_MS } as const;
    const { perSecond } = await this.worker.run(load);
    this.replica.signal("SIGSTOP");
    return perSecond;
  }

  [Symbol.dispose](): void {
    this.replica.signal("SIGCONT");
  }
}

/**
 * Every replica packs its changes: with a mirror twice a minute, and without one after `compactMs`. So only a whole
 * period compares equal work. The replicas take short turns, since the speed of a shared machine drifts more than they
 * differ. Each has the machine alone in its turn, so its background work slows only its own writers.
 */
async function writes(directory: string): Promise<Figure[]> {
  const plain = path.join(directory, "without");
  const copied = path.join(directory, "mirrored");
  return await served(plain, { SAFEFILE_COMPACT_MS: String(WRITE_MS) }, (...plainly) =>
    served(copied, mirrorIn(copied), async (...mirroring) => {
      using without = new Side(...plainly);
      using withMirror = new Side(...mirroring);
      const compare = async (ms: number): Promise<string> => {
        let turns = 0;
        let own = 0;
        let other = 0;
        for (const endMs = performance.now() + ms; performance.now() < endMs; turns++) {
          own += await withMirror.turn();
          other += await without.turn();
        }
        return `${Math.round(own / turns)} / ${Math.round(other / turns)}: ${(other / own).toFixed(2)} × the time`;
      };
      await compare(WARM_MS);
      const early = await compare(EARLY_SHARE * WRITE_MS);
      const what = `overwrites of 4 KiB a second by ${CALLERS} callers, in turns: with a mirror in a directory / without`;
      return [
        {
          what: `${what}, for one \`compactMs\` of ${WRITE_MS / 1000} s`,
          value: await compare(WRITE_MS),
        },
        { what: "the same before that, while the replica without a mirror packs nothing", value: early },
      ];
    }),
  );
}

async function requests(cleanup: Cleanup, directory: string): Promise<Figure[]> {
  const why = whyNoS3();
  if (why) return [{ what: "requests to S3", value: why }];
  const s3 = await startS3(cleanup);
  const proxy = await startProxy(cleanup, s3.endpoint);
  const seen = proxy.requests;
  const settings = { SAFEFILE_MIRROR_MS: String(SHORT_MIRROR_MS), SAFEFILE_AUDIT: "on" };
  const env = { ...s3.env, ...settings, SAFEFILE_MIRROR_URL: s3.urlOf("bench", proxy.url) };
  return await served(directory, env, async (client) => {
    await client.write("first", contentOf(4096));
    await mirrored(client);
    // The audit entry of that wait is a change, too.
    await sleep(2 * SHORT_MIRROR_MS);
    seen.length = 0;
    await sleep(REQUESTS_MS);
    const idle = seen.splice(0).length;
    for (const endMs = performance.now() + REQUESTS_MS; performance.now() < endMs; await sleep(1_000))
      await client.write(`file-${seen.length % 10}`, contentOf(4096));
    const states = seen.filter(({ method, key }) => method === "PUT" && key.includes("manifests/")).length;
    const each = (method: string): string => (seen.filter((one) => one.method === method).length / states).toFixed(1);
    return [
      {
        what: `requests to S3 of an idle volume with an audit trail, in ${REQUESTS_MS / 1000} s`,
        value: `${idle}`,
      },
      {
        what: `requests for each state, with a write a second, over ${states} states: PUT; GET and LIST`,
        value: `${each("PUT")}; ${each("GET")}`,
      },
    ];
  });
}

export const mirror: Measure = async (cleanup, directory) => [
  ...(FILES > 0 ? await rebuilds(path.join(directory, "rebuilds")) : []),
  ...(WRITE_MS > 0 ? await writes(path.join(directory, "writes")) : []),
  ...(REQUESTS_MS > 0 ? await requests(cleanup, path.join(directory, "requests")) : []),
];
