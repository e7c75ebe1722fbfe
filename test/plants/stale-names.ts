/** Readers that count on an open file to outlive its name, as it does only on a local disk. */
import type { Plant } from "./plants.js";

const NO_REPEAT = {
  name: "a read is not repeated when another host has replaced the file",
  file: "services/volume/network/stale-names.js",
  text: "if (!needsNewOpen || givenUp.has(error))",
  planted: "if (true)",
};

export const STALE_NAME_PLANTS: readonly Plant[] = [
  { ...NO_REPEAT, suite: "network simulation", says: /a stale name has failed a reader/ },
  { ...NO_REPEAT, suite: "tour on GlusterFS", says: /ESTALE/ },
];
