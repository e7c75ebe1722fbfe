/** The same tests at a high count. */
process.env.SAFEFILE_TEST_INTERLEAVINGS ??= "300";
await import("./interleaving.test.js");
