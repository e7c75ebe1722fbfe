/** The same tests at a high count. */
process.env.SAFEFILE_TEST_COMMITS ??= "500";
await import("./contended.slow.test.js");
