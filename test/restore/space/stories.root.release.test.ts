process.env.SAFEFILE_TEST_STORIES ??= "200";
await import("./stories.root.slow.test.js");
