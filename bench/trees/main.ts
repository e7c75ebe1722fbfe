/**
 * `make bench-trees`: commands on whole trees, each beside its peer in the same round. ROWS names some of them, FILES (8000) is
 * the size of the tree, and ROUNDS (3) the number of rounds. ON=glusterfs puts all files there; that needs root.
 * A run of some rows is recorded only with RECORD=1, and none is with RECORD=0.
 */
import { execFileSync } from "node:child_process";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { loadavg, tmpdir } from "node:os";
import path from "node:path";
import { GlusterFs } from "../../test/network/glusterfs.js";
import { mountOnTwoHosts, newDirectory } from "../../test/network/shared-volume.js";
import { Cleanup } from "../../test/support/cleanup.js";
import { startRedis } from "../../test/support/redis.js";
import { startReplica } from "../../test/support/replica.js";
import { Restic } from "../contenders/restic.js";
import { median } from "../load.js";
import { peer } from "../peers.js";
import { digits, ratioOf } from "../report.js";
import { machine, publish } from "../results.js";
import { largeRounds } from "./large-file.js";
import { FILES_USUAL, RealTree } from "./real-tree.js";
import { type Cost, PEERS, ROWS, type Round, type RowName, rowOf } from "./rows.js";
import { Served } from "./served.js";
import { type Site, TreeRound } from "./tree-round.js";

const { env } = process;
const IS_NETWORK = env.ON === "glusterfs";
const FILES = Number(env.FILES || (IS_NETWORK ? 2_000 : FILES_USUAL));
const ROUNDS = Number(env.ROUNDS || 3);
/** A round of so many files comes first and does not count: V8 compiles the code, as it has in a replica that has run for a while. */
const WARM_FILES = IS_NETWORK ? 200 : 1_500;
/** The large file does not depend on the size of the tree. */
const USUAL_ROWS = Object.keys(ROWS).filter((row) =>
  IS_NETWORK ? row === "capture" || row === "restore" : row !== "large" || FILES === FILES_USUAL,
);
const WANTED = new Set((env.ROWS ? env.ROWS.split(",") : USUAL_ROWS) as RowName[]);

if ([...WANTED].some((row) => !(row in ROWS)) || (env.ON && !IS_NETWORK) || !(FILES >= 1 && ROUNDS >= 1)) {
  console.error(`ROWS takes some of ${Object.keys(ROWS)}; ON takes glusterfs; FILES and ROUNDS take a number.`);
  process.exit(2);
}

async function startSite(cleanup: Cleanup, restic: string): Promise<Site> {
  const local = await mkdtemp(path.join(env.SAFEFILE_BENCH_DIR ?? tmpdir(), "safefile-bench-"));
  cleanup.defer(() => rm(local, { recursive: true, force: true }));
  const [base] = IS_NETWORK ? await newDirectory((await mountOnTwoHosts(cleanup, GlusterFs.start)).volume) : [local];
  const [volume, scratch, dir] = [path.join(base, "volume"), path.join(base, "scratch"), path.join(local, "redis")];
  for (const each of [volume, scratch, dir]) await mkdir(each);
  const redis = await startRedis({ cleanup, appendonly: true, dir });
  const served = new Served(volume, await startReplica({ cleanup, volume, redis: [redis.url] }));
  return { served, scratch, restic: new Restic(restic), tree: new RealTree(), wanted: WANTED };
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
    const times = Object.entries(round.rows).map(([row, { seconds }]) => `${row} ${seconds.toFixed(1)} s`);
    console.error(`round ${number} of ${ROUNDS}, load ${loadavg()[0]?.toFixed(1)}: ${times.join(", ")}`);
    rounds.push(round);
  }
  return rounds;
}

function lineOf(row: RowName, rounds: readonly Round[]): string {
  const { title, peer: other, goal = "" } = rowOf(row);
  const pairs = rounds.map(({ rows, peerSeconds }) => [rows[row] as Cost, peerSeconds[other] as number] as const);
  const middle = (figure: keyof Cost): number => median(pairs.map(([cost]) => cost[figure]));
  const perFile = (figure: keyof Cost): string => digits((1000 * middle(figure)) / FILES);
  const cells = [
    title,
    `${middle("seconds").toFixed(2)} s`,
    `${PEERS[other]}, ${median(pairs.map(([, seconds]) => seconds)).toFixed(2)} s`,
    ratioOf(pairs.map(([cost, seconds]) => cost.seconds / seconds)),
    goal,
    `${middle("replicaSeconds").toFixed(2)} / ${middle("commandSeconds").toFixed(2)} s`,
    row === "large" ? "" : `${perFile("seconds")} / ${perFile("replicaSeconds")} ms`,
  ];
  return `| ${cells.join(" | ")} |`;
}

async function measure(cleanup: Cleanup): Promise<string> {
  const restic = env.SAFEFILE_BENCH_RESTIC ?? (await peer("restic").catch(() => "restic"));
  const version = execFileSync(restic, ["version"], { encoding: "utf8" }).split(" ", 2).join(" ");
  const site = await startSite(cleanup, restic);
  const fileSystem = execFileSync("findmnt", ["-fno", "FSTYPE", "-T", site.scratch], { encoding: "utf8" }).trim();
  // First, so that the store grows by nothing else meanwhile.
  const large = WANTED.has("large") ? await largeRounds(site, ROUNDS) : undefined;
  const rounds = WANTED.size > (large ? 1 : 0) ? await treeRounds(site) : [];
  const lines = (Object.keys(ROWS) as RowName[])
    .filter((row) => WANTED.has(row))
    .map((row) => lineOf(row, large && row === "large" ? large.rounds : rounds));
  const settings = ["ROWS", "FILES", "ROUNDS", "ON"].flatMap((name) => (env[name] ? `${name}=${env[name]}` : []));
  const count = FILES.toLocaleString("en");
  const megabytes = (bytes: number): string => `${digits(bytes / 1e6)} MB`;
  const notes = [
    `Medians of ${ROUNDS} paired ${ROUNDS === 1 ? "round" : "rounds"} at one replica, beside ${version}. The time of a peer includes a flush of the file system.`,
    rounds[0] &&
      `Each round has a new tree of ${count} files from node_modules, with ${megabytes(rounds[0].sizeBytes)}.`,
    large &&
      `A snapshot of the large file has stored ${megabytes(large.storedBytes)}, and restic ${megabytes(large.peerStoredBytes)}.`,
  ];
  return `## Trees${FILES === FILES_USUAL ? "" : ` of ${count} files`}${fileSystem === "ext4" ? "" : `, on ${IS_NETWORK ? "GlusterFS" : fileSystem}`}

${machine()}, load ${loadavg()[0]?.toFixed(1)}. Volume: ${env.SAFEFILE_BENCH_WHERE ?? fileSystem}.
\`${["make bench-trees", ...settings].join(" ")}\`

${notes.filter(Boolean).join("\n")}

| work | time | beside | ratio (lowest–highest) | goal | processor: replica / command | for each file: time / replica's processor |
|---|---|---|---|---|---|---|
${lines.join("\n")}
`;
}

const cleanup = new Cleanup();
const section = await measure(cleanup).finally(() => cleanup.end());
if (env.RECORD ? env.RECORD === "1" : !env.ROWS) await publish(section);
else process.stdout.write(section);
