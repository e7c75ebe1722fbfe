/** The same tests on all three file systems. */
process.env.SAFEFILE_TEST_FILE_SYSTEMS ??= "ext4,xfs,btrfs";
await import("./power-cut-links.root.slow.test.js");
