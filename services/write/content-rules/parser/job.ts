import type { Violation } from "../../../errors/index.js";
import type { SchemaFile, Syntax } from "../rule.js";

/** Parts of a content. The first begins at offset 0. */
export interface ContentView {
  readonly sizeBytes: number;
  readonly pieces: readonly { readonly offset: number; readonly bytes: Uint8Array }[];
}

export interface Detected {
  readonly type?: string | undefined;
  /** The offset of bytes that the view lacks, and without which the type is not known. */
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
      /** The files of the schema, once the process has asked for them. */
      readonly files?: readonly SchemaFile[] | undefined;
    };

/** The result of a job; empty if the check passed. */
export interface ParseResult extends Detected {
  /** Why the schema does not compile. */
  readonly problem?: string;
  /** A file that the schema refers to, and the URI of the schema itself. */
  readonly missing?: { readonly uri: string; readonly base: string };
  readonly needsSchema?: boolean;
  readonly violation?: Violation;
  readonly exceeds?: "parseMsMax" | "parserHeapBytesMax";
}
