import type { Cleanup } from "../../test/support/cleanup.js";
import { percentile } from "../generator.js";
import { median } from "../load.js";
import { digits, ratioOf } from "../report.js";
import { etcd } from "../servers.js";
import { ROUNDS } from "../settings.js";
import { Callers } from "./callers.js";
import { CLUSTER_COLUMNS } from "./patterns.js";
import { startReplicas } from "./replicas.js";

const FILES = 1_000;
const FLEETS = [200, 2_000];

interface FleetTimes {
  readonly changeMs: number;
  readonly startMs: number;
}

const ROWS: readonly (readonly [string, keyof FleetTimes])[] = [
  ["from a write to a follower, median", "changeMs"],
  ["all start at once, the last first state", "startMs"],
];

async function timesOf(callers: Callers, followers: number): Promise<FleetTimes> {
  const { startsMs, changesMs } = await callers.follow(followers);
  return { startMs: percentile(startsMs, 100), changeMs: percentile(changesMs, 50) };
}

/** Programs that follow one tree, at three replicas and at three members of etcd. A follower that ends fails the run. */
export async function fleet(cleanup: Cleanup, directory: string): Promise<string> {
  const environment = { cleanup, directory };
  const { addresses, pids, version } = await etcd(environment, 3);
  const ours = new Callers({ ...(await startReplicas(environment, 3)), files: FILES });
  const theirs = new Callers({ peer: "etcd", addresses, pids, files: FILES });
  for (const each of [ours, theirs]) {
    await each.fill(12);
    await each.follow(FLEETS[0] as number);
  }
  const lines: string[] = [];
  for (const followers of FLEETS) {
    const rounds: (readonly [ours: FleetTimes, theirs: FleetTimes])[] = [];
    while (rounds.length < ROUNDS) rounds.push([await timesOf(ours, followers), await timesOf(theirs, followers)]);
    for (const [title, field] of ROWS) {
      const times = ([0, 1] as const).map((side) => `${digits(median(rounds.map((each) => each[side][field])))} ms`);
      const ratio = ratioOf(rounds.map(([one, other]) => one[field] / other[field]));
      lines.push(`| ${followers.toLocaleString("en")} | ${title} | ${times.join(" | ")} | ${ratio} |`);
    }
  }
  return `${ROUNDS} rounds. Each follower has its own client, and keeps a copy of ${FILES.toLocaleString("en")} files of 1 KiB.

| followers | time | ${CLUSTER_COLUMNS.three} | ${CLUSTER_COLUMNS.etcd} | ratio (lowest–highest) |
|---|---|---|---|---|
${lines.join("\n")}

- etcd: ${version}`;
}
