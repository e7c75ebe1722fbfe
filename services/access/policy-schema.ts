/** The Cedar schema of entities and actions. It may only be extended, so that existing policies stay valid. */
export const SCHEMA = `namespace Safefile {
  entity Group;
  entity Identity in [Group];
  entity Volume;
  entity Path in [Path, Volume];
  type Call = { labels: Set<String> };
  action read, write, delete, restore, lock
    appliesTo { principal: [Identity], resource: [Path, Volume], context: Call };
  action administer appliesTo { principal: [Identity], resource: [Volume], context: Call };
}`;

/** `administer` is about the volume as a whole, all others are about a path in it. */
export const ACTIONS = ["read", "write", "delete", "restore", "lock", "administer"] as const;
export type Action = (typeof ACTIONS)[number];

/** The name that policies use for a caller without an identity. */
export const ANONYMOUS = "anonymous";

/**
 * A placeholder for every identity that no rule mentions. It is not a valid identity, so no rule can match it by name.
 */
export const ANYBODY = "any:";

/** An entity as Cedar's JSON names it. */
export interface Entity {
  readonly type: string;
  readonly id: string;
}

export const typeOf = (name: "Action" | "Group" | "Identity" | "Path" | "Volume"): string => `Safefile::${name}`;
