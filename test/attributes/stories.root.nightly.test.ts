/** The same stories at a high count. */
process.env.SAFEFILE_TEST_STORIES ??= "30";
await import("./stories.root.slow.test.js");
