/** The same tests at a count that finds each planted bug. */
process.env.SAFEFILE_TEST_INTERLEAVINGS ??= "300";
await import("./interleaving.test.js");
