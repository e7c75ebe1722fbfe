/** Errors that become facts. */
import type { Plant } from "./plants.js";

export const SWALLOWED_ERROR_PLANTS: readonly Plant[] = [
  {
    name: "a directory that cannot be listed counts as empty",
    file: "services/capture/exclude-check.js",
    text: ".catch(unlisted)",
    planted: ".catch(() => [])",
    suite: "sweep",
    says: /the answer is not the usual one/,
  },
  {
    name: "a read error makes a tree unsafe",
    file: "services/api/verdict/verdict.js",
    text: ".catch(unlessVolumeFails)",
    planted: ".catch(() => undefined)",
    suite: "sweep",
    says: /summary\.safe/,
  },
];
