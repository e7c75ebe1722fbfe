/** The same tests with all their cases. */
process.env.SAFEFILE_TEST_CASES ??= "all";
await import("./each-call.nightly.test.js");
