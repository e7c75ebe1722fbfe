import fc from "fast-check";
import { RUN_SEED } from "./seed.js";

fc.configureGlobal({ seed: RUN_SEED });

/** fast-check, with the seed of this run of the tests. */
export { fc };
