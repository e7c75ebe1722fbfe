import type { Volume } from "../../volume/volume.js";
import type { PackKey } from "./keys.js";
import type { PackDamagedError } from "./pack.js";
import type { Work } from "./work.js";

export interface PackDependencies {
  readonly volume: Volume;
  /** The first encrypts new packs. */
  readonly keys: readonly PackKey[];
  readonly work: Work;
  /** Hears of damage that has cost nothing so far. */
  readonly onDamage?: ((error: PackDamagedError) => void) | undefined;
}
