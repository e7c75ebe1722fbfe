export interface AppendScenario {
  readonly writers: readonly ("in place" | "replaces" | "rolls back")[];
  /** What another program does to the file, in this order, and each at any moment. */
  readonly program?: readonly ("appends" | "truncates" | "rotates")[];
  /** Writes cannot be fenced, so publishers take turns. */
  readonly isNetwork?: true;
}

const TWO = ["in place", "in place"] as const;
const ROLLBACKS = ["in place", "rolls back", "rolls back"] as const;

export const APPEND_SCENARIOS = {
  "two appends in place": { writers: TWO },
  "three appends in place": { writers: [...TWO, "in place"] },
  "appends of both kinds": { writers: ["in place", "replaces", "in place"] },
  "an append in place and rollbacks": { writers: ROLLBACKS },
  "appends beside a program that appends": { writers: TWO, program: ["appends"] },
  "appends beside a truncation": { writers: TWO, program: ["truncates", "appends"] },
  "appends beside a rotation": { writers: TWO, program: ["rotates", "appends"] },
  "three appends on a network volume": { writers: [...TWO, "in place"], isNetwork: true },
  "an append and rollbacks on a network volume": { writers: ROLLBACKS, isNetwork: true },
  "appends beside a program on a network volume": { writers: TWO, program: ["appends"], isNetwork: true },
  "appends beside a rotation on a network volume": { writers: TWO, program: ["rotates"], isNetwork: true },
} as const satisfies Record<string, AppendScenario>;

/** Mistakes, each with a scenario that finds it. */
export const APPEND_PLANTS = {
  "write before the commit point": "two appends in place",
  "no fence of other payloads": "two appends in place",
  "no search for the bytes": "two appends in place",
  "no finish before the takeover": "two appends in place",
  "no flush of the live file": "two appends in place",
  "write at the offset": "appends beside a program on a network volume",
  "no report of a repeat": "appends beside a truncation",
  "no wait for the permit": "three appends on a network volume",
  "no look at the turn": "three appends on a network volume",
} as const satisfies Record<string, keyof typeof APPEND_SCENARIOS>;

export type AppendPlant = keyof typeof APPEND_PLANTS;
