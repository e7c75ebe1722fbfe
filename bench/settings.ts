/** How long `make bench` and `make bench CASE=quick` measure. */
export const isQuick = process.argv[2] === "quick";
export const ROUNDS = Number(process.env.SAFEFILE_BENCH_ROUNDS ?? (isQuick ? 2 : 3));
export const MS = Number(process.env.SAFEFILE_BENCH_MS ?? (isQuick ? 500 : 2_000));
/** V8 needs this long to compile the important code, as it has in a service that has run for a minute. */
export const WARM_MS = Number(process.env.SAFEFILE_BENCH_WARM_MS ?? (isQuick ? 1_000 : 15_000));
