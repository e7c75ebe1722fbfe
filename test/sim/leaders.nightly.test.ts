/** The simulation with callers whose changes name a lock, which then passes on. */
process.env.LOCKS = "1";
process.env.SAFEFILE_TEST_SEEDS ??= "20";
await import("./sim.test.js");
