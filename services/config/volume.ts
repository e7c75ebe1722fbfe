/** The settings that say which volume a replica serves, and what it logs. */
import { z } from "zod";
import { text } from "./fields.js";
import { toWholeNumber } from "./value.js";

export const volumeSettings = {
  volumeName: z
    .string()
    .regex(/^[a-z0-9][a-z0-9-]{0,62}$/, "must be 1 to 63 of a-z, 0-9 and -, and not begin with -")
    .default("main")
    .describe("The name by which requests address the volume."),
  volumeRoot: z.string().min(1).default("./data").describe("The directory to serve. It must exist."),
  historyRoot: text(
    "A directory outside the volume for [its history](production.md#a-disk-for-the-history), schedules, alarms and audit trail. It must exist, and all replicas must share it. Without it, they lie in `.safefile`.",
  ),
  volumeKind: z
    .enum(["auto", "local", "network"])
    .default("auto")
    .describe(
      "`network` when other hosts mount the same directory tree, otherwise `local`. `auto` takes `local` for file systems that only one host can mount (ext4, XFS, btrfs, ZFS, F2FS and others, tmpfs, and overlayfs in containers) and `network` for all others. The log says which it took, and why. On a `network` volume a replica recovers nothing after a power cut, because the server does.",
    ),
  reserveBytes: z
    .preprocess(
      toWholeNumber,
      z
        .number()
        .int()
        .min(0)
        .max(2 ** 40),
    )
    .optional()
    .describe(
      "The free space that is [kept for emptying a full volume](troubleshooting.md#the-volume-is-full), and so the size of the largest pack. Without it, that follows the size of the volume. Set it for a quota that `df` does not show on a network volume. 0 keeps no reserve.",
    ),
  logLevel: z
    .enum(["silent", "error", "warn", "info", "debug"])
    .default("info")
    .describe("The least severe level that is logged."),
};
