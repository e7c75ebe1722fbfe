process.env.SAFEFILE_TEST_STORIES ??= "50";
await import("./stories.root.slow.test.js");
