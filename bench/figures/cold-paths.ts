/** Overwrites of cold paths beside those of hot ones, and what a cold path leaves on the volume. */
import { readdir } from "node:fs/promises";
import path from "node:path";
import type { SafefileClient } from "@safefile/client";
import { eachOf } from "../../services/model/async/each.js";
import { bytesIn } from "../contenders/job.js";
import { startSafefile } from "../contenders/safefile.js";
import { median } from "../load.js";
import type { Figure, Measure } from "./figure.js";

const PATHS = 2_000;
const ROUNDS = 5;
/** A prune of it compacts and retires everything, and has next to nothing to judge. */
const SMALL_TREE = "pruned";
/** All files are alike, so that the packs hold nothing but metadata. */
const BYTES = Buffer.alloc(4096, "x");

/** Overwrites each path once, and returns how many that makes a second. */
async function rate(client: SafefileClient, paths: readonly string[], callers: number): Promise<number> {
  const startMs = performance.now();
  await eachOf(paths, callers, (file) => client.write(file, BYTES));
  return (paths.length * 1000) / (performance.now() - startMs);
}

const pathsOf = (count: number): string[] => Array.from({ length: count }, (_, at) => `cold/${at % 50}/file-${at}.txt`);

/** In each round, a prune retires all batons. The first pass then meets cold paths, and the second one hot ones. */
export async function coldBesideHot(client: SafefileClient, count: number, rounds: number): Promise<Figure[]> {
  const figures: Figure[] = [];
  await client.write(SMALL_TREE, BYTES);
  for (const callers of [16, 1]) {
    const paths = pathsOf(callers === 1 ? count / 4 : count);
    const pairs: [cold: number, hot: number][] = [];
    // The first round makes the files, and warms the replica up.
    for (let round = 0; round <= rounds; round++) {
      await client.applyRetention({ path: SMALL_TREE });
      pairs.push([await rate(client, paths, callers), await rate(client, paths, callers)]);
    }
    pairs.shift();
    const [cold, hot] = [0, 1].map((side) => median(pairs.map((pair) => pair[side] ?? 0)).toFixed(0));
    const ratios = pairs.map(([left, right]) => right / left);
    const [middle, least, most] = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map((x) => x.toFixed(2));
    figures.unshift({
      what: `overwrites of 4 KiB a second, ${callers} at once: cold / hot`,
      value: `${cold} / ${hot}: ${middle} × the time (${least} to ${most})`,
    });
  }
  return figures;
}

export const coldPaths: Measure = async (cleanup, directory) => {
  const { volume, clients } = await startSafefile({ cleanup, directory }, 1);
  const client = clients[0]!;
  const paths = Array.from({ length: 5 * PATHS }, (_, at) => `projects/${at % 97}/${at >> 3}/file-${at}.txt`);
  await rate(client, paths, 16);
  await client.applyRetention();
  const control = path.join(volume, ".safefile");
  const bytes = (await bytesIn(path.join(control, "history"))) / paths.length;
  const batons = await readdir(path.join(control, "batons"), { recursive: true });
  return [
    {
      what: `metadata of ${paths.length.toLocaleString("en")} written paths, with valid request ids`,
      value: `${bytes.toFixed(0)} bytes each, ${batons.length} names in batons/`,
    },
    ...(await coldBesideHot(client, PATHS, ROUNDS)),
  ];
};
