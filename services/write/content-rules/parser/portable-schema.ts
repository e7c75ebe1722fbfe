/** Normalizes a real-world JSON Schema into an equivalent one that the validator library accepts. */

/** Maps a draft's name, as it appears in `$schema`, to the URI of the validator dialect that handles it. */
const DIALECTS: Readonly<Record<string, string>> = {
  "draft-04": "http://json-schema.org/draft-04/schema",
  // Draft 6 is validated as draft 7, which only adds keywords.
  "draft-06": "http://json-schema.org/draft-07/schema",
  "draft-07": "http://json-schema.org/draft-07/schema",
  "draft/2019-09": "https://json-schema.org/draft/2019-09/schema",
  "draft/2020-12": "https://json-schema.org/draft/2020-12/schema",
};
export const DEFAULT_DIALECT = DIALECTS["draft/2020-12"] as string;
/**
 * The unversioned `$schema` URI, which once meant the latest draft. Generators still write it, as for many Helm charts.
 */
const ANY_DRAFT = /^https?:\/\/json-schema\.org\/(draft\/)?schema#?$/;

const words = (text: string): ReadonlySet<string> => new Set(text.split(" "));
const MAPS = words("$defs definitions dependencies dependentSchemas patternProperties properties");
const SUBSCHEMAS = words(
  "additionalItems additionalProperties allOf anyOf contains else if items not oneOf prefixItems propertyNames then unevaluatedItems unevaluatedProperties",
);
const VALUES = words("const dependentRequired enum required type");
/**
 * Keywords to drop. They do not affect validation. Their values are arbitrary data, in which the validator would
 * mistake a key named `id` or `$ref` for a schema keyword.
 */
const DROPPED = words("$vocabulary default examples");

type Fields = Record<string, unknown>;
export const isObject = (value: unknown): value is Fields =>
  typeof value === "object" && value !== null && !Array.isArray(value);

const mapped = (fields: Fields, change: (key: string, value: unknown) => [string, unknown]): Fields =>
  Object.fromEntries(Object.entries(fields).map(([key, value]) => change(key, value)));

/** The dialect of a schema; `inherited` if it names none. */
export function dialectOf(schema: unknown, inherited: string): string {
  if (!isObject(schema) || typeof schema.$schema !== "string" || ANY_DRAFT.test(schema.$schema)) return inherited;
  const dialect = DIALECTS[/^https?:\/\/json-schema\.org\/(.+)\/schema#?$/.exec(schema.$schema)?.[1] ?? ""];
  if (dialect) return dialect;
  throw new Error(`$schema is ${schema.$schema}, but only the drafts 4, 6, 7, 2019-09 and 2020-12 are known`);
}

/**
 * Normalizes `schema` recursively. Definitions keep their locations, so that `$ref` pointers stay valid. `position` is
 * "unknown" inside a keyword that no draft defines, whose value may not be a schema.
 */
export function portable(schema: unknown, inherited: string, position: "root" | "known" | "unknown" = "root"): unknown {
  const below = position === "root" ? "known" : position;
  if (Array.isArray(schema)) return schema.map((each) => portable(each, inherited, below));
  if (!isObject(schema)) return schema;
  const dialect = position === "unknown" ? inherited : dialectOf(schema, inherited);
  const isOld = dialect.includes("/draft-0");
  const kept = Object.entries(schema).filter(([key]) => position === "unknown" || !DROPPED.has(key));
  const fields = mapped(Object.fromEntries(kept), (key, value) => {
    if (key === "$schema" && typeof value === "string") return [key, dialect];
    if (key === "pattern" && typeof value === "string") return [key, unicodePattern(value)];
    if (VALUES.has(key)) return [key, value];
    if (!MAPS.has(key) || !isObject(value))
      return [key, portable(value, dialect, SUBSCHEMAS.has(key) ? below : "unknown")];
    const nameOf = key === "patternProperties" ? unicodePattern : String;
    return [key, mapped(value, (name, each) => [nameOf(name), portable(each, dialect, below)])];
  });
  if (dialect === DEFAULT_DIALECT && position !== "unknown") return withBounds(withTuple(withDependencies(fields)));
  if (!isOld) return withDependencies(fields);
  const isBare = position === "known" && Object.keys(fields).length === 1;
  return typeof fields.$ref === "string" && !isBare ? withoutSiblings(fields, position === "root") : fields;
}

/**
 * Rewrites a `$ref` that has sibling keywords. Up to draft 7, the siblings must be ignored. The validator does so by
 * dropping them, including any `definitions` that the reference points into. So this function wraps the `$ref` in an
 * `allOf`, and keeps only the siblings that may hold definitions or identify the root schema.
 */
function withoutSiblings({ $ref, ...siblings }: Fields, isRoot: boolean): Fields {
  const stays = ([key, value]: [string, unknown]): boolean =>
    isObject(value)
      ? /^(\$defs|definitions)$/.test(key) || ![MAPS, SUBSCHEMAS, VALUES].some((keys) => keys.has(key))
      : isRoot && /^(\$schema|\$?id)$/.test(key);
  return { ...Object.fromEntries(Object.entries(siblings).filter(stays)), allOf: [{ $ref }] };
}

/**
 * Converts `dependencies` to `dependentRequired` and `dependentSchemas`, which replaced it in draft 2019-09. A schema
 * without `$schema` is read as the newest draft, but may still use the old keyword.
 */
function withDependencies(fields: Fields): Fields {
  if (!isObject(fields.dependencies)) return fields;
  const all = Object.entries(fields.dependencies);
  const those = (areNames: boolean) => Object.fromEntries(all.filter(([, each]) => Array.isArray(each) === areNames));
  return { dependentRequired: those(true), dependentSchemas: those(false), ...fields };
}

/**
 * Converts an array of `items`, valid up to draft 2019-09, to `prefixItems`. A schema without `$schema` may still have
 * one.
 */
function withTuple(fields: Fields): Fields {
  if (!Array.isArray(fields.items) || "prefixItems" in fields) return fields;
  const { items, additionalItems, ...others } = fields;
  const rest = additionalItems !== undefined && { items: additionalItems };
  return { ...others, ...(items.length > 0 && { prefixItems: items }), ...rest };
}

/** Converts the boolean `exclusiveMinimum` and `exclusiveMaximum` of draft 4 to the numeric form of later drafts. */
function withBounds(fields: Fields): Fields {
  const bounds: Fields = { exclusiveMinimum: fields.minimum, exclusiveMaximum: fields.maximum };
  const entries = Object.entries(fields).flatMap(([key, value]): [string, unknown][] => {
    if (typeof value !== "boolean" || !Object.hasOwn(bounds, key) || bounds[key] === undefined) return [[key, value]];
    return value ? [[key, bounds[key]]] : [];
  });
  return Object.fromEntries(entries);
}

const TOKEN = /\[(?:\\.|[^\]\\])*\]|\\k<\w+>|\\(?:c[A-Za-z]|x[\da-fA-F]{2}|u[\da-fA-F]{4}|.)|\{\d+(?:,\d*)?\}|[{}\]]/gs;
const ESCAPE = /\\(?:c[A-Za-z]|x[\da-fA-F]{2}|u[\da-fA-F]{4}|.)/gs;

/**
 * Rewrites a pattern so that it compiles with the RegExp flag `u`, which the validator sets. Many published patterns,
 * such as `\_` or `[\w-.]`, are valid only without that flag.
 */
function unicodePattern(pattern: string): string {
  try {
    return new RegExp(pattern, "u") && pattern;
  } catch {
    const strict = (each: string): string =>
      each.length > 2 || /[\ddDwWsSbBfnrtv]/.test(each) ? each : `\\u{${each.charCodeAt(1).toString(16)}}`;
    return pattern.replace(TOKEN, (token) => {
      if (token.startsWith("["))
        return token.replace(ESCAPE, strict).replace(/(?<=\\[dDwWsS])-|-(?=\\[dDwWsS])/g, "\\-");
      if (token.startsWith("\\")) return strict(token);
      return token.length === 1 ? `\\${token}` : token;
    });
  }
}
