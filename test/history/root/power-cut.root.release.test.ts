/** The same tests at a high count. */
process.env.SAFEFILE_TEST_CUTS ??= "3";
process.env.SAFEFILE_TEST_CASES ??= "all";
await import("./power-cut.root.slow.test.js");
