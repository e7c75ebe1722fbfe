import { ValidationError } from "./validation.js";

/** How a content breaks a rule. */
export interface Violation {
  /** The field of the rule, or the setting, that the content does not meet. */
  readonly check: string;
  readonly problem: string;
  /** The line of the problem, counted from 1. */
  readonly line?: number;
  /** The column, counted from 1 in UTF-16 code units. */
  readonly column?: number;
  /** The JSON Pointer of the value that does not fit the schema. */
  readonly pointer?: string;
}

export class ContentRejectedError extends ValidationError {
  constructor(readonly details: Violation & { readonly path: string; readonly rule: string }) {
    const { path, rule, problem, line, column } = details;
    const position = line === undefined ? "" : `line ${line}${column === undefined ? "" : `, column ${column}`}: `;
    super(
      "CONTENT_REJECTED",
      "INVALID_ARGUMENT",
      `The rule "${rule}" rejects the content for ${path}: ${position}${problem}. Nothing was changed; correct that and try again.`,
      { metadata: { ...details }, fields: [{ field: "path", description: `${position}${problem}` }] },
    );
  }

  /** The error for a caller that may not read the content: lines, keys and types would reveal parts of it. */
  withoutDetails(): ContentRejectedError {
    const { path, rule, check } = this.details;
    const problem = `it fails the check ${check}; details need the right to read the file`;
    return Object.assign(new ContentRejectedError({ path, rule, check, problem }), { stage: this.stage });
  }
}
