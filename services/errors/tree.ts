import { ValidationError } from "./validation.js";

/** A large transaction exceeds a size limit, such as the number of paths. */
export class TreeLimitError extends ValidationError {
  constructor(details: { field: string; limit: string }) {
    const { field, limit } = details;
    super(
      "LIMIT_EXCEEDED",
      "INVALID_ARGUMENT",
      `The change is over the limit of ${limit} in one transaction. Nothing was changed; make it in batches, each of which is atomic by itself: \`--in-batches\` for \`safefile sync\`, \`mv\`, \`rm -r\` and \`cp -r\`, or StartTreeJob in a program.`,
      { metadata: details, fields: [{ field, description: `is over the limit of ${limit}` }] },
    );
  }
}

export class DirectoryNotEmptyError extends ValidationError {
  constructor(details: { path: string }) {
    super(
      "DIRECTORY_NOT_EMPTY",
      "FAILED_PRECONDITION",
      `${details.path} is a directory with entries that the transaction leaves. Nothing was changed; delete or move those in the same transaction.`,
      { metadata: details },
    );
  }
}

/** Another program has changed a path after a change had read it. */
export class ChangedMeanwhileError extends ValidationError {
  constructor(details: { path: string }) {
    super(
      "PRECONDITION_FAILED",
      "ABORTED",
      `Another program changed ${details.path} while this change was under way. Nothing was changed; stop that program, or try again.`,
      { metadata: details },
    );
  }
}

/** A path that a change must leave to another program. */
export interface FileInUse {
  readonly path: string;
  /** The file that the program writes: `path`, or another file of the same SQLite database. */
  readonly written: string;
  readonly writers: "open" | "locked" | "unknown";
  readonly isDatabase?: boolean;
}

/** Says which program's use of which file holds up a change, as a sentence. */
export function describeUse({ path, written, writers }: FileInUse): string {
  if (writers === "unknown")
    return `The kernel does not tell the service whether a program has ${path} open for writing.`;
  const use = writers === "open" ? `has ${written} open for writing` : `holds a lock on ${written}`;
  return `A program ${use}${written === path ? "" : `, which belongs to the same SQLite database as ${path}`}.`;
}

/** A change would take files from the programs that write them. The message names the first. */
export class OpenForWritingError extends ValidationError {
  /** `reason` continues "it cannot be changed in place, because". */
  constructor(
    readonly uses: readonly [FileInUse, ...FileInUse[]],
    reason?: string,
  ) {
    const [use] = uses;
    const obstacle = reason ? ` The file cannot be changed in place, because ${reason}.` : "";
    const remedy =
      use.writers === "unknown"
        ? "correct that, give the replica CAP_LEASE if the volume is local, or write the whole file anew while no program uses it"
        : `${reason ? "correct that, or " : ""}repeat the change when the program has ended`;
    super(
      "PRECONDITION_FAILED",
      "FAILED_PRECONDITION",
      `${describeUse(use)} Its later writes would be lost if the file were replaced.${obstacle} Nothing was changed; ${remedy}.`,
      { metadata: { path: use.path } },
    );
  }
}
