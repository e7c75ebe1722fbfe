/** The same tests at a high count. */
process.env.SAFEFILE_TEST_SEEDS ??= "2000";
await import("./sim.test.js");
