import type { Violation } from "../../../errors/index.js";
import type { SchemaFile, Syntax } from "../rule.js";

/** What a replica asks of a parser process. */
export type ParseJob =
  | { readonly kind: "compile"; readonly files: readonly SchemaFile[] }
  | { readonly kind: "detect"; readonly head: Uint8Array }
  | {
      readonly kind: "parse";
      readonly bytes: Uint8Array;
      readonly syntax: Syntax;
      readonly timeMsMax: number;
      readonly schemaKey: string | undefined;
      /** The files of the schema, once the process has asked for them. */
      readonly files?: readonly SchemaFile[] | undefined;
    };

/** The answer to a job; empty when there is nothing to object to. */
export interface ParseResult {
  /** Why the schema does not compile. */
  readonly problem?: string;
  /** A file that the schema refers to, and the URI of the schema itself. */
  readonly missing?: { readonly uri: string; readonly base: string };
  readonly type?: string | undefined;
  readonly needsSchema?: boolean;
  readonly violation?: Violation;
  readonly exceeds?: "parseMsMax" | "parserHeapBytesMax";
}
