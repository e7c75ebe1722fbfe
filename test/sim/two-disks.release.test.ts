/** The history on a second disk, with compaction in every run. */
process.env.DISKS = "2";
process.env.COMPACT = "1";
process.env.SAFEFILE_TEST_SEEDS ??= "200";
await import("./sim.test.js");
