/** The seed of each run but the nightly one, so that the same tests run every time. */
export const FIXED_SEED = 0;

/** The seed of this run of the tests. The runner prints it. */
export const RUN_SEED = Number(process.env.SAFEFILE_TEST_SAMPLE ?? FIXED_SEED);

/** Where a test that counts through seeds begins. */
export const FIRST_SEED = Number(process.env.SAFEFILE_TEST_SEED ?? RUN_SEED + 1);

export const seeds = (count: number): number[] => Array.from({ length: count }, (_, at) => FIRST_SEED + at);

/**
 * One in `every` of `items`, and at least one. Which ones depends on `offset` and on the seed of the run. A sample of a
 * sample reaches all items only if the two numbers have no divisor in common.
 */
export const sampleOf = <T>(items: readonly T[], every: number, offset = 0, seed = RUN_SEED): T[] =>
  items.filter((_item, index) => index % every === (offset + seed) % Math.min(every, items.length));

/** A sample of the cases of a slow file. Its release file runs all of them. */
export const casesOf = <T>(cases: readonly T[], every: number, offset = 0): readonly T[] =>
  process.env.SAFEFILE_TEST_CASES === "all" ? cases : sampleOf(cases, every, offset);
