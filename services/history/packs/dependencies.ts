import type { Originals } from "../../volume/store/originals.js";
import type { Volume } from "../../volume/volume.js";
import type { PackKey } from "./keys.js";
import type { PackDamagedError } from "./pack.js";
import type { Work } from "./work.js";

export interface PackDependencies {
  readonly volume: Volume;
  /** The keys with which packs can be decrypted. New packs are encrypted with the first key. */
  readonly keys: readonly PackKey[];
  readonly work: Work;
  /** Called for damage that has caused no data loss so far. */
  readonly onDamage?: ((error: PackDamagedError) => void) | undefined;
  /** If set, a read that meets the zeros of a salvaged pack first tries to fill them from its original. */
  readonly originals?: Originals | undefined;
}
