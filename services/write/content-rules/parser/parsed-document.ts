export interface TextPosition {
  readonly line: number;
  readonly column?: number;
}

/** One well-formed document. */
export interface ParsedDocument {
  /** The document's data, converted to JSON types for schema validation. */
  value(): unknown;
  /**
   * The source position of the value at the path `keys`. If that value cannot be located, the position of an ancestor.
   */
  positionOf(keys: readonly string[]): TextPosition | undefined;
}

/** A text is not well-formed. */
export class MalformedError extends Error {
  constructor(
    problem: string,
    readonly position: TextPosition,
  ) {
    super(problem);
  }
}

export function positionAt(text: string, offset: number): TextPosition {
  let line = 1;
  let start = 0;
  for (const { 0: end, index } of text.slice(0, offset).matchAll(/\r\n?|\n/g))
    [line, start] = [line + 1, index + end.length];
  return { line, column: offset - start + 1 };
}
