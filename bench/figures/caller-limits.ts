/** What a caller that sends ten times its limit does to the latency of the others. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { startSafefile } from "../contenders/safefile.js";
import { Generator, percentile } from "../generator.js";
import { digits, ratioOf } from "../report.js";
import { MS, ROUNDS, WARM_MS } from "../settings.js";
import type { Measure } from "./figure.js";

const LIMIT = 50;
const OTHERS = ["a", "b", "c", "d"];
const OTHERS_PER_SECOND = 25;
/** A p99 needs more rounds than a rate does. */
const FLOODS = 3 * ROUNDS;
/** Enough callers to warm the replica up, each within the limit. */
const WARMERS = Array.from({ length: 10 }, (_, at) => `warmer-${at}`);

export const callerLimits: Measure = async (cleanup, directory) => {
  const generator = Generator.build();
  const identityFile = path.join(directory, "identities.yaml");
  const sha256Of = (token: string): string => createHash("sha256").update(token).digest("hex");
  const tokens = ["greedy", ...OTHERS, ...WARMERS].map((name) => ({ name, sha256: sha256Of(name) }));
  await writeFile(identityFile, JSON.stringify({ tokens }));
  const env = { SAFEFILE_IDENTITY_FILE: identityFile, SAFEFILE_CALLER_CALLS_PER_SECOND_MAX: `${LIMIT}` };
  const addresses = (await startSafefile({ cleanup, directory }, 1, env)).replicas.map(({ address }) => address);
  const send = (directory: string, tokens: readonly string[], rate: number, ms = MS) =>
    generator.send({ addresses, directory, paths: LIMIT, tokens, callers: tokens.length, rate, ms });
  await Promise.all([send("others", WARMERS, LIMIT / 2, WARM_MS), send("greedy", ["greedy"], 10 * LIMIT, WARM_MS)]);

  /** The others' latencies while the greedy caller sends `factor` times its limit. */
  const beside = async (factor: number): Promise<readonly number[]> => {
    const [others, greedy] = await Promise.all([
      send("others", OTHERS, OTHERS_PER_SECOND),
      factor > 0 ? send("greedy", ["greedy"], factor * LIMIT) : undefined,
    ]);
    assert.equal(others.refused, 0, "a caller within its limit was refused");
    assert(factor <= 1 || greedy?.refused, "the flood was not refused");
    return others.latenciesMs;
  };
  // In this order each flood begins with a full bucket, which is the worst for the others.
  const rounds: Record<"absent" | "within" | "flood", readonly number[]>[] = [];
  while (rounds.length < FLOODS)
    rounds.push({ absent: await beside(0), within: await beside(1), flood: await beside(10) });

  const compared = (percent: number, basis: "absent" | "within"): string => {
    const ratios = rounds.map((round) => percentile(round.flood, percent) / percentile(round[basis], percent));
    const all = (["flood", basis] as const).map((side) => rounds.flatMap((round) => round[side]));
    const allMs = all.map((latenciesMs) => digits(percentile(latenciesMs, percent)));
    return `${ratioOf(ratios)}; over all ${FLOODS} rounds ${allMs.join(" / ")} ms`;
  };
  return [
    {
      what: `p99 of four other callers' writes: one caller sends ten times its limit of ${LIMIT} a second / just its limit`,
      value: compared(99, "within"),
    },
    { what: "their p50", value: compared(50, "within") },
    { what: "their p99: it sends ten times its limit / nothing", value: compared(99, "absent") },
  ];
};
