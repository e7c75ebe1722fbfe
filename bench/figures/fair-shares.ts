/** What the mistakes of one team do to the writes of another, with all guards on. */
import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import path from "node:path";
import { CarefulTeam } from "../../test/access/teams/careful-team.js";
import { startTeamsCluster } from "../../test/access/teams/cluster.js";
import { MISTAKES, type MistakeName, makeMistake } from "../../test/access/teams/mistakes.js";
import { median } from "../load.js";
import { digits, ratioOf } from "../report.js";
import { ROUNDS } from "../settings.js";
import type { Figure, Measure } from "./figure.js";

const WRITES = 60;

export const fairShares: Measure = async (cleanup, directory) => {
  const cluster = await startTeamsCluster(cleanup, await mkdtemp(path.join(directory, "volume-")));
  const bank = await CarefulTeam.start(cleanup, cluster);
  await bank.write(5 * WRITES);
  const figures: Figure[] = [];
  for (const name of Object.keys(MISTAKES) as MistakeName[]) {
    const rounds: { aloneMs: number; besideMs: number }[] = [];
    while (rounds.length < ROUNDS) {
      const aloneMs = median(await bank.write(WRITES));
      await using _mistake = await makeMistake(cluster, name);
      rounds.push({ aloneMs, besideMs: median(await bank.write(WRITES)) });
    }
    const times = (["besideMs", "aloneMs"] as const).map((side) => digits(median(rounds.map((each) => each[side]))));
    figures.push({
      what: `median of another team's writes while ${name} / alone`,
      value: `${ratioOf(rounds.map(({ aloneMs, besideMs }) => besideMs / aloneMs))}; ${times.join(" / ")} ms`,
    });
  }
  assert.deepEqual(bank.failures, []);
  return figures;
};
