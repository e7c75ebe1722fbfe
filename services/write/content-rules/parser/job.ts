import type { Violation } from "../../../errors/index.js";
import type { SchemaFile, Syntax } from "../rule.js";

/** Byte ranges of a file, from which its media type is detected. The first range begins at offset 0. */
export interface ContentView {
  readonly sizeBytes: number;
  readonly pieces: readonly { readonly offset: number; readonly bytes: Uint8Array }[];
}

export interface DetectedType {
  readonly type?: string | undefined;
  /** Set if detection needs more data: the offset of the bytes that the caller must add to the `ContentView`. */
  readonly needs?: number | undefined;
}

/** What a replica asks of a parser process. */
export type ParseJob =
  | { readonly kind: "compile"; readonly files: readonly SchemaFile[] }
  | { readonly kind: "detect"; readonly view: ContentView }
  | {
      readonly kind: "parse";
      readonly bytes: Uint8Array;
      readonly syntax: Syntax;
      readonly timeMsMax: number;
      readonly schemaKey: string | undefined;
      /** The files of the schema. They are sent only after the parser process has answered with `needsSchema`. */
      readonly files?: readonly SchemaFile[] | undefined;
    };

/** The result of a job; empty if the check passed. */
export interface ParseResult extends DetectedType {
  /** Why the schema does not compile. */
  readonly problem?: string;
  /**
   * Set if the schema refers to a file that was not supplied. `uri` names that file, and `base` is the root schema's
   * URI.
   */
  readonly missing?: { readonly uri: string; readonly base: string };
  readonly needsSchema?: boolean;
  readonly violation?: Violation;
  readonly exceeds?: "parseMsMax" | "parserHeapBytesMax";
}
