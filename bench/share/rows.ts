/** The rows of `make bench CASE=share`, in the order in which they run. */
export const SHARE_ROWS = {
  snapshot: "first snapshot",
  prune: "`prune` that removes nothing",
  diff: "`diff` of two snapshots",
  deleted: "`ls -r --deleted`, with none",
  cure: "`restore` of the damaged share",
  export: "`export` of a snapshot",
  deletion: "capture of the share's deletion",
  whole: "`restore` of the deleted share",
  purge: "`purge` of the share",
} as const;
export type ShareRow = keyof typeof SHARE_ROWS;

export const isDamageWanted = (wanted: ReadonlySet<ShareRow>): boolean => wanted.has("diff") || wanted.has("cure");
