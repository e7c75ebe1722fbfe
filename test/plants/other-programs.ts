/** The mistakes that would take a file, or a save, from another program. */
import type { Plant } from "./plants.js";

export const OTHER_PROGRAM_PLANTS: readonly Plant[] = [
  {
    suite: "saves by rename",
    name: "a publisher renames without a look in the same job",
    file: "services/storage/protocol/replacement.js",
    text: "holding(live, held)",
    planted: "live",
    says: /-\s+.saved./,
  },
  {
    suite: "open files",
    name: "the last check does not ask for writers",
    file: "services/storage/protocol/expected.js",
    text: "await disk.writersOf(live)",
    planted: '"none"',
    says: /Missing expected rejection/,
  },
];
