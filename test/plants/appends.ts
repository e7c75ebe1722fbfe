/** The mistakes that would break an append in place. */
import type { Plant } from "./plants.js";

export const APPEND_PLANTS: readonly Plant[] = [
  {
    suite: "simulated logs",
    name: "an append in place writes before its commit point",
    file: "services/write/pipeline/in-place/appending.js",
    text: "const sha256 = prefixes.pop();",
    planted: "const sha256 = prefixes.pop(); await (await volume.openWrite(live)).write(bytes, before.sizeBytes);",
    says: /I2: \S+ (gets|got) bytes that are not committed|I3: revision \d+ of \S+ is called EXTERNAL/,
  },
  {
    suite: "late publishers",
    name: "a publisher removes the payload of another without a truncation",
    file: "services/storage/protocol/payloads.js",
    text: "await file?.truncate(0);",
    planted: "",
    says: /I3: a late publisher/,
  },
];
