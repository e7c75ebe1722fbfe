/** The same test for a minute. */
process.env.SAFEFILE_TEST_UPDATE_SECONDS ??= "60";
await import("./fair-updates.nightly.test.js");
