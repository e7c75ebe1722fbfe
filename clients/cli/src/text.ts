import { textOf as decode, TextError } from "#services/config/text.js";
import { CliError, EXIT } from "./failure.js";

/**
 * Decodes a text file by the same rules as the server uses for its configuration files: UTF-8, with any line
 * endings. `name` is the file's name for error messages.
 */
export function textOf(bytes: Buffer, name: string): string {
  try {
    return decode(bytes);
  } catch (error) {
    throw error instanceof TextError ? new CliError(`${name}: ${error.placed}`, EXIT.usage) : error;
  }
}

export interface Position {
  readonly line: number;
  readonly column: number;
}

/** Line and column, counted from 1 as editors do. */
export function positionIn(text: string, offset: number): Position {
  const before = text.slice(0, offset);
  const lines = before.split(/\r\n|\r|\n/);
  return { line: lines.length, column: [...lines.at(-1)!].length + 1 };
}
