/** The whole matrix. */
process.env.SAFEFILE_TEST_DAMAGES ??= ".";
await import("./matrix.nightly.test.js");
