import { CONTENTS } from "./contents.js";
import type { Rules } from "./environment.js";
import { LIVE } from "./live.js";
import { NAMES } from "./names.js";

/** Everything that the layers above expect of a volume. The real volume and the fake one must both keep these rules. */
export const RULES: Rules = { ...NAMES, ...CONTENTS, ...LIVE };
