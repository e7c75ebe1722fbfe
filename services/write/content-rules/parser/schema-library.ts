/**
 * Configures the JSON Schema library. It loads all supported drafts, enforces `format`, makes `multipleOf` exact, and
 * keeps `$ref` from accessing the network or the disk.
 */
import { addUriSchemePlugin, RetrievalError } from "@hyperjump/browser";
import "@hyperjump/json-schema/draft-04";
import "@hyperjump/json-schema/draft-06";
import "@hyperjump/json-schema/draft-07";
import "@hyperjump/json-schema/draft-2019-09";
import { setMetaSchemaOutputFormat, setShouldValidateFormat } from "@hyperjump/json-schema/draft-2020-12";
import {
  addKeyword,
  BASIC,
  type CompiledSchema,
  compile,
  getKeyword,
  getSchema,
  setFormatHandler,
} from "@hyperjump/json-schema/experimental";
import "@hyperjump/json-schema/formats";
import { value } from "@hyperjump/json-schema/instance/experimental";

/** A schema refers to a file that was not given. */
export class MissingSchemaError extends Error {
  constructor(readonly uri: string) {
    super(`${uri} is missing`);
  }
}

/** The schemas of the compilation under way, by their URIs. */
let given: ReadonlyMap<string, unknown> = new Map();

// Replace the library's loaders, so that references resolve only from `given`. The library rejects all other URI
// schemes.
for (const scheme of ["file", "http", "https", "urn", "tag"])
  addUriSchemePlugin(scheme, {
    async retrieve(reference) {
      const url = reference.replace(/#.*/, "");
      const schema = given.get(url) ?? given.get(URL.parse(url)?.href ?? "");
      if (schema === undefined) throw new MissingSchemaError(url);
      const headers = { "content-type": "application/schema+json" };
      return Object.defineProperty(new Response(JSON.stringify(schema), { headers }), "url", { value: url });
    },
  });

setMetaSchemaOutputFormat(BASIC);
setShouldValidateFormat(true);
for (const draft of ["draft-04", "draft-07"])
  for (const format of ["date", "time", "duration", "uuid"])
    setFormatHandler(
      `https://json-schema.org/keyword/${draft}/format`,
      format,
      `https://json-schema.org/format/${format}`,
    );

// Replace `multipleOf`. The library's version has a fixed tolerance, so it accepts any value if the divisor is tiny.
addKeyword<number>({
  ...getKeyword("https://json-schema.org/keyword/multipleOf"),
  interpret(divisor, instance) {
    const number = value(instance);
    return typeof number !== "number" || (Number.isFinite(number) && isMultiple(number, divisor));
  },
});

/** Compares the numbers as they are written, in decimal digits: 0.07 is a multiple of 0.01. */
function isMultiple(number: number, divisor: number): boolean {
  const [digits, exponent] = decimalOf(number);
  const [ofDigits, ofExponent] = decimalOf(divisor);
  const scale = 10n ** BigInt(Math.abs(exponent - ofExponent));
  return (exponent >= ofExponent ? (digits * scale) % ofDigits : digits % (ofDigits * scale)) === 0n;
}

function decimalOf(number: number): [digits: bigint, exponent: number] {
  // Convert integers exactly: above 2^53, `toExponential` returns rounded digits.
  if (Number.isInteger(number) && Math.abs(number) < 2 ** 64) return [BigInt(number), 0];
  const [, whole = "", fraction = "", exponent] = /(\d)\.?(\d*)e(.+)/.exec(number.toExponential()) ?? [];
  return [BigInt(whole + fraction), Number(exponent) - fraction.length];
}

/**
 * Compiles the schema with the URI `root`. Every entry of `schemas` must have a `$schema`. Calls must not overlap,
 * because they share `given`. Throws MissingSchemaError.
 */
export async function compileSchema(root: string, schemas: ReadonlyMap<string, unknown>): Promise<CompiledSchema> {
  given = schemas;
  try {
    return await compile(await getSchema(root));
  } catch (error) {
    throw error instanceof RetrievalError ? error.cause : error;
  }
}
