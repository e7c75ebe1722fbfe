export interface OutsideScenario {
  readonly change: "write" | "delete";
  /** The change commits by the rename of a directory, as a transaction does. A deletion always does. */
  readonly isTransaction?: true;
  readonly hasCondition?: true;
  /** The path has no file at first. */
  readonly isNew?: true;
  /** What another program does, in this order. It opens, writes and closes the file, or renames a new one over it. */
  readonly program: readonly ("writes" | "replaces")[];
}

const RESTLESS = ["writes", "writes", "writes", "writes"] as const;
const EDITOR = ["replaces", "replaces", "replaces", "replaces"] as const;

export const OUTSIDE_SCENARIOS = {
  "a write beside a program": { change: "write", program: RESTLESS },
  "a write beside a program that replaces": { change: "write", program: ["replaces", "writes", "replaces"] },
  "a conditional write beside a program": { change: "write", hasCondition: true, program: ["writes", "replaces"] },
  "a create beside a program": { change: "write", isNew: true, program: ["writes", "replaces"] },
  "a transaction beside a program": { change: "write", isTransaction: true, program: RESTLESS },
  "a transaction beside an editor": { change: "write", isTransaction: true, program: EDITOR },
  "a write beside an editor": { change: "write", program: EDITOR },
  "a create in a transaction": { change: "write", isTransaction: true, isNew: true, program: ["writes", "writes"] },
  "a deletion beside a program": { change: "delete", program: ["writes", "replaces", "writes", "writes"] },
} as const satisfies Record<string, OutsideScenario>;

/** Mistakes, each with a scenario that finds it. */
export const OUTSIDE_PLANTS = {
  "no last check": "a conditional write beside a program",
  "no look at the held file": "a write beside a program",
  "a create that replaces": "a create beside a program",
  "no comparison after the commit point": "a transaction beside a program",
  "no look in the job of a transaction's rename": "a transaction beside an editor",
  "no look in the job of a forced rename": "a write beside an editor",
  "no look at the deleted file": "a deletion beside a program",
} as const satisfies Record<string, keyof typeof OUTSIDE_SCENARIOS>;

export type OutsidePlant = keyof typeof OUTSIDE_PLANTS;
