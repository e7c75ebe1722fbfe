/** What a caller that sends ten times its limit does to the latency of the others. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { startSafefile } from "../contenders/safefile.js";
import { Generator, percentile } from "../generator.js";
import { digits } from "../report.js";
import { MS, ROUNDS, WARM_MS } from "../settings.js";
import type { Measure } from "./figure.js";

const LIMIT = 50;
const OTHERS = ["a", "b", "c", "d"];
const OTHERS_PER_SECOND = 25;
/** A p99 needs more writes than a rate does. */
const TURNS = 2 * ROUNDS;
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

  // Each flood follows a time without the greedy caller, so it begins with a full bucket.
  const alone: number[] = [];
  const beside: number[] = [];
  for (let turn = 0; turn < 2 * TURNS; turn++) {
    const isFlood = turn % 2 === 1;
    const [others] = await Promise.all([
      send("others", OTHERS, OTHERS_PER_SECOND),
      isFlood && send("greedy", ["greedy"], 10 * LIMIT),
    ]);
    assert.equal(others.refused, 0, "a caller within its limit was refused");
    (isFlood ? beside : alone).push(...others.latenciesMs);
  }
  const compared = (percent: number): string => {
    const [besideMs, aloneMs] = [percentile(beside, percent), percentile(alone, percent)];
    return `**${digits(besideMs / aloneMs)} ×** (${digits(besideMs)} / ${digits(aloneMs)} ms)`;
  };
  const flood = `one caller sends ten times its limit of ${LIMIT} a second / without it`;
  return [
    {
      what: `p99 of ${digits(beside.length)} writes of four other callers: ${flood}`,
      value: `${compared(99)}, goal 1.5`,
    },
    { what: "their p50", value: compared(50) },
  ];
};
