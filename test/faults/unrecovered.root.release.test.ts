/** The same tests at a high count, on all three file systems. */
process.env.SAFEFILE_TEST_CUTS_UNRECOVERED ??= "25";
process.env.SAFEFILE_TEST_FILE_SYSTEMS ??= "ext4,xfs,btrfs";
await import("./unrecovered.root.slow.test.js");
