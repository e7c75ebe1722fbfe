/** More rotations, also with plain appenders in the place of the service. */
process.env.SAFEFILE_TEST_ROTATIONS ??= "100";
await import("./logrotate.nightly.test.js");
