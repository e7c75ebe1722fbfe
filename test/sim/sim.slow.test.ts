/** The seeds after those of the fast tier. */
process.env.SAFEFILE_TEST_SEED ??= String(Number(process.env.SAFEFILE_TEST_SAMPLE ?? 0) + 41);
process.env.SAFEFILE_TEST_SEEDS ??= "80";
await import("./sim.test.js");
