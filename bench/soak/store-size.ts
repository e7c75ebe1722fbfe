import { execFile } from "node:child_process";
import type { Usage } from "./recording.js";

type StoreSize = Pick<Usage, "storeMb" | "packsMb">;

/** Allows for the chance of uploads and merges. Without retention, packs grow to twice their size or more. */
const GROWTH_MAX = 1.25;

export function storeSizeOf(volume: string): Promise<StoreSize> {
  return new Promise((resolve, reject) => {
    // `du` fails when a file goes away under it, and prints its sums all the same.
    execFile("du", ["-k", "-d2", ".safefile"], { cwd: volume }, (error, stdout) => {
      const mb = (name: string): number => Number(new RegExp(`^(\\d+)\\t${name}$`, "m").exec(stdout)?.[1] ?? 0) / 1_024;
      if (mb(".safefile") === 0) reject(error);
      else resolve({ storeMb: mb(".safefile"), packsMb: mb(".safefile/history/packs") });
    });
  });
}

export interface Growth {
  readonly what: string;
  /** The mean sizes in the three thirds of the time after the first retention period. */
  readonly thirdsMb: readonly number[];
  readonly isFlat: boolean;
}

/** Packs are judged alone as well: this load compresses so well that journals and objects would hide their growth. */
export function growthOf(usages: readonly (StoreSize & Pick<Usage, "atMs">)[], retentionMs: number): Growth[] {
  const later = usages.filter(({ atMs }) => atMs >= retentionMs);
  const thirds = [0, 1, 2].map((at) => later.slice((at * later.length) / 3, ((at + 1) * later.length) / 3));
  const of = (what: string, field: keyof StoreSize): Growth => {
    const thirdsMb = thirds.map((third) => third.reduce((sum, usage) => sum + usage[field], 0) / third.length);
    return { what, thirdsMb, isFlat: thirdsMb[2]! <= GROWTH_MAX * thirdsMb[0]! };
  };
  return [of("all of `.safefile`", "storeMb"), of("packs", "packsMb")];
}

export const growthTable = (growths: readonly Growth[]): string[] => [
  `| mean MiB after the first retention period | first third | second | last | last ≤ ${GROWTH_MAX} × first |`,
  "|---|---|---|---|---|",
  ...growths.map(
    ({ what, thirdsMb, isFlat }) =>
      `| ${what} | ${thirdsMb.map((mb) => mb.toFixed(2)).join(" | ")} | ${isFlat ? "**flat**" : "grows"} |`,
  ),
];
