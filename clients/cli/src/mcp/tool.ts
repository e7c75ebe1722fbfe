import { z } from "zod";
import type { CommandContext } from "../command-context.js";
import type { Seen } from "./seen.js";
import { PART_BYTES, PART_BYTES_MAX } from "./text-file.js";

/** The context of one tool call. Its `signal` cancels only that call. */
export interface AgentContext extends CommandContext {
  /** The labels attached to each change. */
  readonly labels: Readonly<Record<string, string>>;
  readonly seen: Seen;
}

/** A tool's result: fields that are sent as JSON, and optionally a text that is sent unescaped. */
export type Answer = Readonly<Record<string, unknown>> & { readonly text?: string };

export interface Tool<Input extends z.ZodObject = z.ZodObject> {
  readonly description: string;
  /**
   * The schema of the arguments. It must reject unknown keys, so that a misspelt precondition is not silently ignored.
   */
  readonly input: Input;
  run(context: AgentContext, input: z.output<Input>): Promise<Answer>;
}

/** Infers the type of a tool's input from its schema. */
export const tool = <Input extends z.ZodObject>(definition: Tool<Input>): Tool => definition;

/** Rejects lone surrogates, which JSON can carry and UTF-8 encoding would silently turn into U+FFFD. */
export const TEXT = z.string().refine((text) => !/\p{Cs}/u.test(text), "has half of a surrogate pair");
export const PATH = TEXT.describe("Relative to the root of the volume, such as team/notes.md");
/** An empty etag is rejected: treating it as absent would drop a precondition. */
export const ETAG = z.string().min(1);
export const REVISION = z.int().min(1);

/** An optional argument. It also accepts null, which many MCP hosts send for an argument that the model omitted. */
export const optional = <T extends z.ZodType>(schema: T) => schema.nullish().transform((value) => value ?? undefined);

/**
 * An optional argument with a default. `.default` must precede `.transform`, or zod would omit the default from the
 * generated JSON Schema.
 */
export const defaulted = <T extends string | number | boolean>(schema: z.ZodType<T, T>, fallback: T) =>
  schema
    .nullish()
    .default(fallback as never)
    .transform((value) => value ?? fallback);

export const OFFSET = defaulted(z.int().min(0), 0).describe("The nextOffset of the answer before");
/**
 * The argument that limits the size of an answer's text, in bytes. Its minimum of 16 is enough for any single
 * JSON-escaped character, so every page holds at least one character and paging always advances.
 */
export const LIMIT = defaulted(z.int().min(16).max(PART_BYTES_MAX), PART_BYTES).describe(
  "The most bytes of text in the answer. Raise it only if long answers reach you uncut",
);
export const CURSOR = defaulted(z.string(), "").describe(
  "The nextCursor of the answer before, with the other arguments as they were",
);
export const DIRECTORY = defaulted(TEXT, "").describe("A directory. Default: the root of the volume");
