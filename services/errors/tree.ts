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

/** An append or a change of attributes would have to replace a file that a program is writing. */
export class OpenForWritingError extends ValidationError {
  /** `reason` continues "it cannot be changed in place, because". */
  constructor({ path, reason }: { path: string; reason: string }) {
    super(
      "PRECONDITION_FAILED",
      "FAILED_PRECONDITION",
      `A program has ${path} open for writing, or has just appended to it. Its later writes would be lost if the file were replaced. The file cannot be changed in place, because ${reason}. Nothing was changed; correct that, or repeat the change when the program has ended.`,
      { metadata: { path } },
    );
  }
}
