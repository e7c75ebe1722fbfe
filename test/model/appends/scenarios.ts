export interface AppendScenario {
  readonly writers: readonly ("in place" | "replaces" | "rolls back")[];
  /** What another program does to the file, once and at any moment. */
  readonly program?: "appends" | "truncates" | "rotates";
}

export const APPEND_SCENARIOS = {
  "two appends in place": { writers: ["in place", "in place"] },
  "three appends in place": { writers: ["in place", "in place", "in place"] },
  "appends of both kinds": { writers: ["in place", "replaces", "in place"] },
  "an append in place and rollbacks": { writers: ["in place", "rolls back", "rolls back"] },
  "appends beside a program that appends": { writers: ["in place", "in place"], program: "appends" },
  "appends beside a truncation": { writers: ["in place", "in place"], program: "truncates" },
  "appends beside a rotation": { writers: ["in place", "in place"], program: "rotates" },
} as const satisfies Record<string, AppendScenario>;

/** Mistakes, each with a scenario that finds it. */
export const APPEND_PLANTS = {
  "write before the commit point": "two appends in place",
  "write at the end": "two appends in place",
  "no finish before the takeover": "two appends in place",
  "no flush of the live file": "two appends in place",
  "no look at the marker": "an append in place and rollbacks",
  "a truncated file is used again": "appends beside a truncation",
} as const satisfies Record<string, keyof typeof APPEND_SCENARIOS>;

export type AppendPlant = keyof typeof APPEND_PLANTS;
