/** `make bench CASE=trees`: commands on whole trees, each beside its peer. bench/README.md has its variables. */
import { execFileSync } from "node:child_process";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { GlusterFs } from "../../test/network/glusterfs.js";
import { mountOnTwoHosts, newDirectory } from "../../test/network/shared-volume.js";
import { Cleanup } from "../../test/support/cleanup.js";
import { startRedis } from "../../test/support/redis.js";
import { startReplica } from "../../test/support/replica.js";
import { median } from "../load.js";
import { digits, ratioOf } from "../report.js";
import { Choice, refuse } from "./choice.js";
import { largeRounds } from "./large-file.js";
import { PHOTOS_USUAL, Photos } from "./photos.js";
import { FILES_USUAL, RealTree } from "./real-tree.js";
import { type Cost, PEERS, ROWS, type Round, type RowName, rowOf } from "./rows.js";
import { Served } from "./served.js";
import { type Site, TreeRound } from "./tree-round.js";

const { env } = process;
const IS_NETWORK = env.ON === "glusterfs";
const IS_PHOTOS = env.TREE === "photos";
if ((env.ON && !IS_NETWORK) || (env.TREE && !IS_PHOTOS)) refuse("ON takes glusterfs, and TREE takes photos.");
const NAMES = Object.keys(ROWS) as RowName[];

function usualRows(files: number): RowName[] {
  if (IS_NETWORK) return ["capture", "restore"];
  if (IS_PHOTOS) return ["snapshot", "restore", "get", "sync"];
  // The large file does not depend on the size of the tree.
  return NAMES.filter((row) => row !== "snapshot" && (row !== "large" || files === FILES_USUAL));
}

const choice = new Choice("trees", NAMES, {
  files: IS_PHOTOS ? PHOTOS_USUAL : IS_NETWORK ? 2_000 : FILES_USUAL,
  rounds: 3,
  rows: usualRows,
});
const { files: FILES, rounds: ROUNDS, wanted: WANTED } = choice;
const restic = await choice.restic();
/** A round of so many files comes first and does not count. V8 compiles the code meanwhile. */
const WARM_FILES = Math.min(FILES, IS_PHOTOS ? 100 : IS_NETWORK ? 200 : 1_500);

async function startSite(cleanup: Cleanup): Promise<Site> {
  const local = await mkdtemp(path.join(env.SAFEFILE_BENCH_DIR ?? tmpdir(), "safefile-bench-"));
  cleanup.defer(() => rm(local, { recursive: true, force: true }));
  const [base] = IS_NETWORK ? await newDirectory((await mountOnTwoHosts(cleanup, GlusterFs.start)).volume) : [local];
  const volume = path.join(base, "volume");
  const scratch = path.join(base, "scratch");
  const dir = path.join(local, "redis");
  for (const each of [volume, scratch, dir]) await mkdir(each);
  const redis = await startRedis({ cleanup, appendonly: true, dir });
  const served = new Served(volume, await startReplica({ cleanup, volume, redis: [redis.url] }));
  return { served, scratch, restic, tree: IS_PHOTOS ? new Photos() : new RealTree(), wanted: WANTED };
}

async function treeRounds(site: Site): Promise<TreeRound[]> {
  {
    await using warming = new TreeRound(site, "warm", WARM_FILES);
    await warming.commands();
  }
  const rounds: TreeRound[] = [];
  for (let number = 1; number <= ROUNDS; number++) {
    await using round = new TreeRound(site, `round-${number}`, FILES);
    // Each side goes first in every other round, so that a drift of the machine favours neither.
    for (const side of number % 2 === 0 ? (["commands", "peers"] as const) : (["peers", "commands"] as const))
      await round[side]();
    rounds.push(round);
  }
  return rounds;
}

function lineOf(row: RowName, rounds: readonly Round[]): string {
  const { title, peer: other } = rowOf(row);
  const pairs = rounds.map(({ rows, peerSeconds }) => [rows[row] as Cost, peerSeconds[other] as number] as const);
  const middle = (figure: keyof Cost): number => median(pairs.map(([cost]) => cost[figure]));
  const perFile = (figure: keyof Cost): string => digits((1000 * middle(figure)) / FILES);
  const hasPeer = rounds.every(({ peerSeconds }) => other in peerSeconds);
  const cells = [
    title,
    `${middle("seconds").toFixed(2)} s`,
    hasPeer ? `${PEERS[other]}, ${median(pairs.map(([, seconds]) => seconds)).toFixed(2)} s` : "",
    hasPeer ? ratioOf(pairs.map(([cost, seconds]) => cost.seconds / seconds)) : "",
    `${middle("replicaSeconds").toFixed(2)} / ${middle("commandSeconds").toFixed(2)} s`,
    row === "large" ? "" : `${perFile("seconds")} / ${perFile("replicaSeconds")} ms`,
    `${digits(Math.max(...pairs.map(([cost]) => cost.peakMiB)))} MiB`,
  ];
  return `| ${cells.join(" | ")} |`;
}

const COLUMNS = [
  ...["work", "time", "beside", "ratio (lowest–highest)", "processor: replica / command"],
  ...["for each file: time / replica's processor", "replica's peak RSS"],
];

const rsyncVersion = (): string => `rsync ${/\d[\d.]+/.exec(execFileSync("rsync", ["--version"]).toString())}`;

async function measure(cleanup: Cleanup): Promise<void> {
  const peers = [...(restic ? [restic.version] : []), ...(WANTED.has("deploy") ? [rsyncVersion()] : [])];
  const site = await startSite(cleanup);
  // First, so that the store grows by nothing else meanwhile.
  const large = WANTED.has("large") ? await largeRounds(site, ROUNDS) : undefined;
  const rounds = WANTED.size > (large ? 1 : 0) ? await treeRounds(site) : [];
  const lines = NAMES.filter((row) => WANTED.has(row)).map((row) =>
    lineOf(row, large && row === "large" ? large.rounds : rounds),
  );
  const files = `${FILES.toLocaleString("en")} ${IS_PHOTOS ? "photos" : "files"}`;
  const origin = IS_PHOTOS ? "made of random bytes" : "from node_modules";
  const megabytes = (bytes: number): string => `${digits(bytes / 1e6)} MB`;
  const notes = [
    rounds[0] && `Each round has a new tree of ${files} ${origin}, with ${megabytes(rounds[0].sizeBytes)}.`,
    large && `A snapshot of the large file has stored ${megabytes(large.storedBytes)}.`,
    large && restic && `A backup of it by restic has stored ${megabytes(large.peerStoredBytes)}.`,
  ];
  const title = FILES === FILES_USUAL && !IS_PHOTOS ? "Trees" : `Trees of ${files}`;
  await choice.report({ title, directory: site.scratch, peers, notes, columns: COLUMNS, lines });
}

const cleanup = new Cleanup();
await measure(cleanup).finally(() => cleanup.end());
