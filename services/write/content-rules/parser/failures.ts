/** One reason why a document violates its JSON Schema. `pointer` is the JSON pointer of the offending value. */
import type { EvaluationPlugin, ValidationContext } from "@hyperjump/json-schema/experimental";
import { type JsonNode, value } from "@hyperjump/json-schema/instance/experimental";

export interface Failure {
  readonly pointer: string;
  /** The violated requirement, as a phrase to print after the JSON pointer, such as "must be string". */
  readonly demand: string;
}

/** The maximum number of subschema failures that are kept per keyword. It bounds the memory for long invalid arrays. */
const KEPT_MAX = 20;

interface Context extends ValidationContext {
  /** One list of failures for each failed keyword in the subschemas. */
  failed?: Failure[][];
  /** How many subschemas the value satisfies. It shows whether a `oneOf` failed with no match or with several. */
  fitting?: number;
}

/**
 * A validator plugin that collects the first failure. If that is an `anyOf` or `oneOf`, it collects the failures of all
 * alternatives.
 */
export class SchemaFailures implements EvaluationPlugin<Context> {
  private outermost: Context | undefined;

  get found(): readonly Failure[] {
    return this.outermost?.failed?.[0] ?? [];
  }

  afterKeyword(node: [string, string, unknown], instance: JsonNode, own: Context, valid: boolean, schema: Context) {
    if (valid) return;
    const keyword = node[1].slice(node[1].lastIndexOf("/") + 1);
    const isOwnFault = keyword === "contains" || (keyword === "oneOf" && own.fitting);
    const inner = isOwnFault ? undefined : /^(any|one)Of$/.test(keyword) ? own.failed?.flat() : own.failed?.[0];
    keep(schema, () => inner?.slice(0, KEPT_MAX) ?? [failureAt(instance, demandOf(keyword, node[2], value(instance)))]);
  }

  afterSchema(url: string, instance: JsonNode, context: Context, valid: boolean): void {
    this.outermost = context;
    if (valid) context.fitting = (context.fitting ?? 0) + 1;
    else if (context.ast[url] === false) keep(context, () => [failureAt(instance, NOT_ALLOWED)]);
  }
}

const NOT_ALLOWED = "is not allowed";

function keep(context: Context, reasons: () => Failure[]): void {
  context.failed ??= [];
  if (context.failed.length < KEPT_MAX) context.failed.push(reasons());
}

/**
 * Builds a failure. A pointer with a leading `*` is the validator's notation for a property's name instead of its
 * value, so that property is reported as not allowed.
 */
const failureAt = ({ pointer }: JsonNode, demand: string): Failure =>
  pointer.startsWith("*") ? { pointer: pointer.slice(1), demand: NOT_ALLOWED } : { pointer, demand };

const BOUNDS: Readonly<Record<string, string>> = {
  minimum: ">=",
  maximum: "<=",
  exclusiveMinimum: ">",
  exclusiveMaximum: "<",
};
const UNITS: Readonly<Record<string, string>> = { Length: "characters", Items: "items", Properties: "properties" };

/**
 * Phrases the requirement of a failed keyword. `compiled` is the keyword's value in the validator's compiled schema,
 * and `found` is the document's value.
 */
function demandOf(keyword: string, compiled: unknown, found: unknown): string {
  const list = [compiled].flat();
  const lacks = (name: unknown): boolean => !Object.hasOwn(found as object, String(name));
  // In JSON Schema draft 4, `compiled` is `[limit, isExclusive]`. An exclusive limit drops the `=` of the operator.
  if (BOUNDS[keyword]) return `must be ${list[1] === true ? BOUNDS[keyword][0] : BOUNDS[keyword]} ${list[0]}`;
  const [, end, unit = ""] = /^(min|max)(.+)$/.exec(keyword) ?? [];
  if (UNITS[unit]) return `must NOT have ${end === "min" ? "fewer" : "more"} than ${compiled} ${UNITS[unit]}`;
  switch (keyword) {
    case "type":
      return `must be ${list.join(" or ")}`;
    case "const":
      return `must be ${compiled}`;
    case "enum":
      return `must be one of [${list.join()}]`;
    case "required":
      return `must have required property '${list.find(lacks)}'`;
    case "dependencies":
    case "dependentRequired": {
      const [name, needed] =
        (compiled as [string, unknown][]).find(([at, all]) => !lacks(at) && Array.isArray(all) && all.some(lacks)) ??
        [];
      return `must have property ${[needed].flat().find(lacks)} when property ${name} is present`;
    }
    case "pattern":
      return `must match pattern "${(compiled as RegExp).source}"`;
    case "format":
      return `must match format "${compiled}"`;
    case "multipleOf":
      return `must be multiple of ${compiled}`;
    case "uniqueItems":
      return "must NOT have duplicate items";
    case "contains":
      return "must have the right number of items that fit `contains`";
    case "oneOf":
      return "must match exactly one schema in oneOf";
    case "not":
      return "must NOT fit the schema in `not`";
    default:
      return `does not fit \`${keyword}\``;
  }
}
