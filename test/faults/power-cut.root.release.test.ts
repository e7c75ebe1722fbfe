/** The same tests at a high count, on all three file systems. */
process.env.SAFEFILE_TEST_CUTS ??= "7";
process.env.SAFEFILE_TEST_FILE_SYSTEMS ??= "ext4,xfs,btrfs";
await import("./power-cut.root.slow.test.js");
