/** The names in the tables of patterns, which `make docs` reads, too. */

export const CLUSTER = "Cluster beside etcd";
export const FLEET = "Followers beside etcd";
export const LATENCY = "Volume with latency";

/** The patterns of callers/main.go, with their titles. The first three need rested files, so they run in this order. */
export const PATTERNS = {
  read: "read",
  list: "list 100 files again",
  rested: "overwrite rested files",
  busy: "overwrite 200 busy files",
  create: "create",
  mixed: "half reads, half writes",
  transaction: "transaction of two files",
  queue: "create, move, delete",
  counter: "update one counter",
  "own-lock": "lock, write, release",
  "one-lock": "the same on one path",
  watch: "from a write to its watchers",
} as const;
export type Pattern = keyof typeof PATTERNS;

export const CLUSTER_CALLERS = 12;
export const CLUSTER_COLUMNS = { one: "one replica", three: "three replicas", etcd: "etcd, three members" } as const;
export const LATENCY_COLUMNS = {
  many: "32 callers",
  manyByHand: "by hand, 32 callers",
  one: "1 caller",
  oneByHand: "by hand, 1 caller",
} as const;
