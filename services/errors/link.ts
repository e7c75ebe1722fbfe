import { SafeOperationError } from "./safe-operation-error.js";
import { ValidationError } from "./validation.js";

/**
 * Refuses a symlink whose target the caller may not be allowed to read. Another program, such as a web server, could
 * follow the link and expose the target. Only administrators may create such links.
 */
export class LinkDeniedError extends SafeOperationError {
  constructor(details: { path: string; problem: string }) {
    const { path, problem } = details;
    super(
      "PERMISSION_DENIED",
      "PERMISSION_DENIED",
      `Only an administrator may make the link ${path}: its target ${problem}. Nothing was changed; give a relative target that you may read, or ask an administrator.`,
      { metadata: { path, action: "administer", problem } },
    );
  }
}

/** The caller tried to read a revision that is a symlink. Returning the link's target could be mistaken for content. */
export class LinkRevisionError extends ValidationError {
  constructor(details: { path: string; revision: number; target: string }) {
    const { path, revision, target } = details;
    const problem = `was a symbolic link to "${target}" at revision ${revision}`;
    super(
      "PATH_INVALID",
      "INVALID_ARGUMENT",
      `${path} ${problem}, and a link has no content. Nothing was changed; read another revision, or roll back to this one to get the link again.`,
      { metadata: { path, revision, what: "symlink" }, fields: [{ field: "revision", description: problem }] },
    );
  }
}
