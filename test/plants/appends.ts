/** The mistakes that would break an append in place. */
import type { Plant } from "./plants.js";

export const APPEND_PLANTS: readonly Plant[] = [
  {
    suite: "simulated logs",
    name: "an append in place writes before its commit point",
    file: "services/write/pipeline/in-place/appending.js",
    text: "const sha256 = prefixes.pop();",
    planted: "const sha256 = prefixes.pop(); await (await volume.openWrite(live)).write(bytes, before.sizeBytes);",
    says: /I2: \S+ (gets|got) bytes that are not committed/,
  },
  {
    suite: "late publishers",
    name: "an append in place goes into a truncated file",
    file: "services/write/pipeline/in-place/appending.js",
    text: "this.hasKeptAppends(base, before, file, plan.operation.signal)",
    planted: "true",
    says: /I3: a late publisher/,
  },
];
