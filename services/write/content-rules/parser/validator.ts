import { InvalidSchemaError } from "@hyperjump/json-schema/draft-2020-12";
import { type CompiledSchema, interpret } from "@hyperjump/json-schema/experimental";
import { fromJs } from "@hyperjump/json-schema/instance/experimental";
import type { Violation } from "../../../errors/index.js";
import type { SchemaFile } from "../rule.js";
import { SchemaFailures } from "./failures.js";
import type { ParseResult } from "./job.js";
import { MalformedError, type ParsedDocument } from "./parsed-document.js";
import { DEFAULT_DIALECT, dialectOf, isObject, portable } from "./portable-schema.js";
import { compileSchema, MissingSchemaError } from "./schema-library.js";
import { SYNTAXES } from "./syntaxes.js";

/** A compiled JSON Schema. */
export class Validator {
  private constructor(private readonly compiled: CompiledSchema) {}

  /** The first file is the schema, and the others are those that it refers to. Calls must not overlap. */
  static async compile(files: readonly SchemaFile[]): Promise<Validator> {
    const root = files[0] as SchemaFile;
    const inherited = dialectOf(schemaIn(root), DEFAULT_DIALECT);
    const schemas = new Map<string, unknown>();
    for (const file of files) {
      const written = schemaIn(file);
      const schema = portable({ ...written, $schema: dialectOf(written, inherited) }, inherited);
      schemas.set(file.uri, schema).set(idOf(file), schema);
    }
    return new Validator(await compileSchema(root.uri, schemas));
  }

  /** Says why the files do not compile, if they do not. */
  static async examine(files: readonly SchemaFile[]): Promise<ParseResult> {
    try {
      await Validator.compile(files);
      return {};
    } catch (error) {
      if (error instanceof MissingSchemaError)
        return { missing: { uri: error.uri, base: idOf(files[0] as SchemaFile) } };
      return { problem: problemOf(error as Error) };
    }
  }

  violationOf(document: ParsedDocument): Violation | undefined {
    const instance = fromJs(document.value() as Parameters<typeof fromJs>[0]);
    if (interpret(this.compiled, instance).valid) return undefined;
    const failures = new SchemaFailures();
    interpret(this.compiled, instance, { plugins: [failures] });
    // Report the failure that lies deepest in the document. Among the alternatives of an `anyOf`, it most likely
    // belongs to the one that the author intended.
    const [pointer = ""] = failures.found
      .map((each) => each.pointer)
      .sort((a, b) => keysOf(b).length - keysOf(a).length);
    const demands = new Set(failures.found.flatMap((each) => (each.pointer === pointer ? each.demand : [])));
    const problem = `${pointer || "the document"} ${[...demands].join(", or ") || "does not fit the schema"}`;
    return { check: "schema", problem, pointer, ...document.positionOf(keysOf(pointer)) };
  }
}

function schemaIn({ syntax, text }: SchemaFile): Record<string, unknown> {
  const [value, ...more] = SYNTAXES[syntax](text).map((document) => document.value());
  if (more.length === 0 && typeof value === "boolean") return value ? {} : { not: {} };
  if (more.length === 0 && isObject(value)) return value;
  throw new Error("must hold one JSON Schema, which is an object");
}

/** The URI in the schema's `$id` (`id` in draft 4), or else the URI of its file. */
function idOf(file: SchemaFile): string {
  const { $id, id, $schema } = schemaIn(file);
  const own = /draft-04/.test(String($schema)) ? id : $id;
  return (typeof own === "string" && URL.parse(own, file.uri)?.href.replace(/#.*/, "")) || file.uri;
}

function problemOf(error: Error): string {
  if (error instanceof MalformedError) return `line ${error.position.line}: ${error.message}`;
  if (error instanceof InvalidSchemaError) {
    const positions = error.output.errors?.map(({ instanceLocation }) =>
      decodeURI(instanceLocation.replace(/^[^#]*#/, "")),
    );
    return `schema is invalid at ${positions?.sort((a, b) => b.length - a.length)[0] || "its top"}`;
  }
  const isReference = /^(No such anchor|No schema found|Value at)/.test(error.message);
  return isReference ? `can't resolve reference: ${error.message}` : error.message;
}

const keysOf = (pointer: string): string[] =>
  pointer
    .split("/")
    .slice(1)
    .map((key) => key.replaceAll("~1", "/").replaceAll("~0", "~"));
