import { Ajv, type ErrorObject, MissingRefError, type Options, type SchemaObject, type ValidateFunction } from "ajv";
import { Ajv2019 } from "ajv/dist/2019.js";
import { Ajv2020 } from "ajv/dist/2020.js";
import formats from "ajv-formats";
import type { Violation } from "../../../errors/index.js";
import type { SchemaFile } from "../rule.js";
import type { ParseResult } from "./job.js";
import { MalformedError, type Parsed } from "./parsed.js";
import { SYNTAXES } from "./syntaxes.js";

const DRAFTS = new Map([
  // Draft 7 only adds keywords to draft 6.
  ["draft-06", Ajv],
  ["draft-07", Ajv],
  ["draft/2019-09", Ajv2019],
  ["draft/2020-12", Ajv2020],
]);

/** Many published patterns have escapes such as `\_`, which are valid only without the flag for Unicode. */
function regExp(pattern: string, flags: string): RegExp {
  try {
    return new RegExp(pattern, flags);
  } catch {
    return new RegExp(pattern);
  }
}

const OPTIONS: Options = {
  // The standard says to ignore unknown keywords, and published schemas have many.
  strict: false,
  strictNumbers: true,
  logger: false,
  // Otherwise every object has a "constructor".
  ownProperties: true,
  // Otherwise 0.07 is no multiple of 0.01.
  multipleOfPrecision: 6,
  code: { regExp: Object.assign(regExp, { code: "regExp" }) },
};

/** A compiled JSON Schema. */
export class Validator {
  private readonly validate: ValidateFunction;

  constructor(files: readonly SchemaFile[]) {
    const root = files[0] as SchemaFile;
    const Draft = draftOf(schemaIn(root)) ?? Ajv2020;
    const ajv = new Draft(OPTIONS);
    formats.default(ajv);
    for (const file of files) {
      const written = schemaIn(file);
      if ((draftOf(written) ?? Draft) !== Draft) throw new Error("has another draft than the schema that refers to it");
      // With `$async`, Ajv would answer with a promise, which counts as true.
      const { $schema, $async, ...schema } = written;
      ajv.addSchema(schema, file.uri);
    }
    this.validate = ajv.getSchema(root.uri) as ValidateFunction;
  }

  /** Says why the files do not compile, if they do not. */
  static examine(files: readonly SchemaFile[]): ParseResult {
    try {
      new Validator(files);
      return {};
    } catch (error) {
      if (error instanceof MalformedError) return { problem: `line ${error.place.line}: ${error.message}` };
      if (!(error instanceof MissingRefError)) return { problem: (error as Error).message };
      const known = files.flatMap((file) => [schemaIn(file).$id?.replace(/#$/, "") ?? file.uri, file.uri]);
      const uri = error.missingSchema;
      return !uri || known.includes(uri) ? { problem: error.message } : { missing: { uri, base: known[0] as string } };
    }
  }

  violationOf(document: Parsed): Violation | undefined {
    if (this.validate(document.value())) return undefined;
    // Of the alternatives of an anyOf, the one that got deepest is most likely the one that was meant.
    const errors = this.validate.errors as ErrorObject[];
    const deepest = errors.reduce((best, each) => (keysOf(each).length > keysOf(best).length ? each : best));
    const keys = keysOf(deepest);
    const pointer = pointerOf(keys);
    const here = errors.filter((each) => pointerOf(keysOf(each)) === pointer);
    const demands = [...new Set(here.filter(({ keyword }) => !SUMMARY.test(keyword)).map(demandOf))];
    const problem = `${pointer || "the document"} ${demands.join(", or ") || demandOf(deepest)}`;
    return { check: "schema", problem, pointer, ...document.placeOf(keys) };
  }
}

/** The errors of these keywords only sum up others. */
const SUMMARY = /^(anyOf|oneOf|if|propertyNames)$/;

function schemaIn({ syntax, text }: SchemaFile): SchemaObject {
  const [value, ...more] = SYNTAXES[syntax](text).map((document) => document.value());
  if (typeof value !== "object" || value === null || Array.isArray(value) || more.length > 0)
    throw new Error("must hold one JSON Schema, which is an object");
  return value;
}

function draftOf({ $schema }: SchemaObject) {
  if ($schema === undefined) return undefined;
  const draft = DRAFTS.get(/^https?:\/\/json-schema\.org\/(.+)\/schema#?$/.exec($schema)?.[1] ?? "");
  if (!draft) throw new Error(`$schema is ${$schema}, but only the drafts 6, 7, 2019-09 and 2020-12 are known`);
  return draft;
}

const extraKeyOf = ({ params, propertyName }: ErrorObject): string | undefined =>
  params.additionalProperty ?? params.unevaluatedProperty ?? params.propertyName ?? propertyName;

function keysOf(error: ErrorObject): string[] {
  const keys = error.instancePath.split("/").slice(1);
  return keys.map((key) => key.replaceAll("~1", "/").replaceAll("~0", "~")).concat(extraKeyOf(error) ?? []);
}

const pointerOf = (keys: readonly string[]): string =>
  keys.map((key) => `/${key.replaceAll("~", "~0").replaceAll("/", "~1")}`).join("");

function demandOf(error: ErrorObject): string {
  const { keyword, params, message = "does not fit the schema" } = error;
  if (extraKeyOf(error) !== undefined || keyword === "false schema") return "is not allowed";
  if (keyword === "enum") return `must be one of ${JSON.stringify(params.allowedValues)}`;
  return keyword === "const" ? `must be ${JSON.stringify(params.allowedValue)}` : message;
}
