/** The kinds of restore job. All that depends on the kind is a field of its row. */
import type { RestoreRequest } from "./request.js";

export interface RestoreKind {
  /** How the job finds what each path should hold. */
  readonly planner: "point" | "undo" | "archive";
  /** Entries return to their own paths, and directories that exist get their recorded permissions. */
  readonly isInPlace: boolean;
  /** The sources are revisions. The job keeps retention from removing them, and forecasts the space for them. */
  readonly readsHistory: boolean;
  /** The job takes a lease on its whole tree, unless the request allows writers. Only then may it use bulk transactions. */
  readonly takesLease: boolean;
  /** Each change has the precondition that its path is as the planner saw it, whatever the request says. */
  readonly isGuarded: boolean;
  /** The job deletes files that did not exist at the point, whatever the request says. */
  readonly deletesExtra: boolean;
  /** A file gets the mode of its step, which may be narrower than that of its revision. */
  readonly plansModes: boolean;
  /** The job may replace the log of a database, if the overwrite policy allows that. */
  readonly replacesLogs: boolean;
  readonly mayMakeRoom: boolean;
  /** A path that the job leaves makes it fail in part. */
  readonly failsIfLeft: boolean;
  /** The right that the caller needs to change a path, and to make a directory. */
  readonly rights: Readonly<Record<"change" | "makeDirectory", "restore" | "write">>;
  readonly says: {
    /** Follows "To finish,". */
    readonly again: string;
    readonly nothingSelected: string;
    readonly changedSincePlan: string;
    /** What to do about a locked path. */
    readonly lockAdvice: string | undefined;
  };
}

export const SINCE_PLAN =
  "It was changed after the plan was made, and was left as it is. Restore it again to replace that change.";

const RESTORE: RestoreKind = {
  planner: "point",
  isInPlace: true,
  readsHistory: true,
  takesLease: true,
  isGuarded: false,
  deletesExtra: false,
  plansModes: false,
  replacesLogs: true,
  mayMakeRoom: true,
  failsIfLeft: false,
  rights: { change: "restore", makeDirectory: "restore" },
  says: {
    again: "restore the same point again",
    nothingSelected:
      "Nothing was selected, so nothing was changed: Safefile knows of no file there that existed at that point.",
    changedSincePlan: SINCE_PLAN,
    lockAdvice: "To restore the other files first, leave this path out with --exclude.",
  },
};

const COPY: RestoreKind = {
  ...RESTORE,
  isInPlace: false,
  mayMakeRoom: false,
  rights: { change: "write", makeDirectory: "write" },
};

const KINDS = {
  restore: RESTORE,
  copy: COPY,
  rescue: { ...RESTORE, deletesExtra: true, plansModes: true, replacesLogs: false },
  undo: {
    ...RESTORE,
    planner: "undo",
    // Its paths may lie anywhere on the volume.
    takesLease: false,
    isGuarded: true,
    mayMakeRoom: false,
    failsIfLeft: true,
    rights: { change: "restore", makeDirectory: "write" },
    says: {
      again: "undo again",
      nothingSelected: "Nothing to take back: no such change was made, or each is undone already.",
      changedSincePlan: "it was changed after the undo was planned",
      lockAdvice: undefined,
    },
  },
  import: {
    ...COPY,
    planner: "archive",
    readsHistory: false,
    says: { ...COPY.says, again: "import the archive again", lockAdvice: undefined },
  },
} satisfies Record<string, RestoreKind>;

/** A stored request has no field for its kind. It sets at most one of these. */
export function kindOf({ undo, archive, rescue, target }: Partial<RestoreRequest>): RestoreKind {
  if (undo) return KINDS.undo;
  if (archive) return KINDS.import;
  if (rescue) return KINDS.rescue;
  return target === undefined ? KINDS.restore : KINDS.copy;
}
