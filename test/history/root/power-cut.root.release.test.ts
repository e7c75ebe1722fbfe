/** The same tests at a high count. */
process.env.SAFEFILE_TEST_CUTS ??= "3";
await import("./power-cut.root.slow.test.js");
