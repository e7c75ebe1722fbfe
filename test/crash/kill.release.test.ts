/** The same tests at a high count. */
process.env.SAFEFILE_TEST_KILLS ??= "20";
await import("./kill.test.js");
