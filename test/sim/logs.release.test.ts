/** More seeds of appends in place. */
process.env.SAFEFILE_TEST_SEEDS ??= "200";
await import("./logs.nightly.test.js");
