process.env.SAFEFILE_TEST_STORIES ??= "50";
await import("./stories.root.nightly.test.js");
