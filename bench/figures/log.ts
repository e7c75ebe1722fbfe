/** One caller that appends lines in place to a small and a large log, in turn. */
import assert from "node:assert/strict";
import { chunksOf } from "../contender.js";
import { startSafefile } from "../contenders/safefile.js";
import { median } from "../load.js";
import { digits } from "../report.js";
import type { Measure } from "./figure.js";

const SIZES = { small: 1e6, large: 1e9 };
const LINES = 300;
const LINE = `${"x".repeat(63)}\n`;

export const log: Measure = async (cleanup, base) => {
  const [client] = (await startSafefile({ cleanup, directory: base }, 1)).clients;
  assert(client);
  for (const [path, sizeBytes] of Object.entries(SIZES)) await client.upload(path, chunksOf(sizeBytes), { sizeBytes });
  const timed = async (path: keyof typeof SIZES): Promise<number> => {
    const startMs = performance.now();
    assert((await client.append(path, LINE, { inPlace: true, deadlineMs: 300_000 })).result.inPlace);
    return performance.now() - startMs;
  };
  await timed("small");
  const firstMs = await timed("large");
  const [small, large]: [number[], number[]] = [[], []];
  for (let line = 0; line < LINES; line++) {
    small.push(await timed("small"));
    large.push(await timed("large"));
  }
  const [largeMs, smallMs] = [median(large), median(small)];
  return [
    {
      what: "a line in place: onto 1 GB / onto 1 MB",
      value: `${digits(largeMs / smallMs)} times the time; ${digits(largeMs)} / ${digits(smallMs)} ms`,
    },
    { what: "a replica's first line onto 1 GB, which digests the file", value: `${digits(firstMs / 1000)} s` },
  ];
};
