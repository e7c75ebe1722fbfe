/** The simulation with callers that mostly append in place. */
process.env.LOGS = "1";
process.env.SAFEFILE_TEST_SEEDS ??= "20";
await import("./sim.test.js");
