import { isNode, isSeq, parse, parseDocument, YAMLParseError } from "yaml";
import { z } from "zod";
import { NamedFileError } from "../config/named-files.js";
import { falseBlankAdvice } from "../config/text.js";
import { isIdentity, OWN_NAME } from "./names.js";

const name = z.string("must be a text").regex(OWN_NAME, "must be 1 to 63 of A-Z, a-z, 0-9, '.', '_' and '-'");

/** The accepted JWT algorithms. All use public keys: with a shared secret, any verifier could also forge tokens. */
const ALGORITHMS = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"] as const;

const text = z.string("must be a text").min(1, "must not be empty");

/**
 * The schema of a list that also accepts null as empty. In YAML, removing the last item of a list leaves null.
 */
const listOf = <Item extends z.ZodType>(item: Item) => z.preprocess((value) => value ?? [], z.array(item));

/** Whether `time` is a valid ISO date or time. The day is checked separately, as Date.parse reads 31 April as 1 May. */
function isTime(time: string): boolean {
  const [, day] = /^(\d{4}-\d\d-\d\d)(T.+(Z|[+-]\d\d:\d\d))?$/.exec(time) ?? [];
  return day !== undefined && !Number.isNaN(Date.parse(time)) && new Date(day).toISOString().startsWith(day);
}

const issuer = z.strictObject({
  name,
  issuer: text,
  audience: z.union([text, z.array(text).min(1)], "must be a text, or a list of them"),
  algorithms: z.array(z.enum(ALGORITHMS)).min(1).default(["RS256", "ES256"]),
  keys: text.refine(
    (keys) => !/^http:/i.test(keys),
    "must be a file or an https address: over http anybody could answer",
  ),
  keysCaFile: text.optional(),
  keysTokenFile: text.optional(),
  groupsClaim: text.optional(),
  missingGroups: z.enum(["unknown", "none"], "must be unknown or none").optional(),
});
export type IssuerEntry = z.infer<typeof issuer>;

const token = z.strictObject({
  name,
  sha256: z
    .string("must be a text")
    .regex(/^[0-9a-f]{64}$/i, "must be the SHA-256 of the token, 64 hexadecimal digits")
    .toLowerCase(),
  groups: listOf(name),
  expires: z
    .string("must be a time such as 2027-01-31T00:00:00Z")
    .refine(isTime, "must be a day that exists, or a time with its zone, such as 2027-01-31T00:00:00Z")
    .transform((time) => Date.parse(time))
    .optional(),
});
export type TokenEntry = z.infer<typeof token>;

const group = z.strictObject({
  name,
  identities: listOf(
    z.string("must be a text").refine(isIdentity, "must be an identity as the server writes it, such as token:backup"),
  ),
});

const isRepeated = (values: readonly string[]): boolean => new Set(values).size < values.length;

const schema = z
  .strictObject({
    issuers: listOf(issuer),
    tokens: listOf(token),
    groups: listOf(group),
  })
  .superRefine(({ issuers, tokens, groups }, context) => {
    const refuse = (key: string, field: string): void =>
      context.addIssue({ code: "custom", path: [key], message: `has the same ${field} twice` });
    if (isRepeated(issuers.map((each) => each.name))) refuse("issuers", "name");
    if (isRepeated(issuers.map((each) => each.issuer))) refuse("issuers", "issuer");
    for (const [at, each] of issuers.entries()) {
      const withoutEffect = (field: keyof IssuerEntry, without: string): void => {
        if (each[field] === undefined) return;
        context.addIssue({ code: "custom", path: ["issuers", at, field], message: `has no effect without ${without}` });
      };
      if (each.groupsClaim === undefined) withoutEffect("missingGroups", "groupsClaim");
      if (/^https:/i.test(each.keys)) continue;
      for (const field of ["keysCaFile", "keysTokenFile"] as const) withoutEffect(field, "an https address in keys");
    }
    // Only the digests of tokens must be unique. Names may repeat, so that a caller's old and new token can both be
    // valid during a rotation.
    if (isRepeated(tokens.map(({ sha256 }) => sha256))) refuse("tokens", "sha256");
    if (isRepeated(groups.map((each) => each.name))) refuse("groups", "name");
  });
export type IdentityFile = z.infer<typeof schema>;

/** A group whose other members still count if one of them is misspelled. */
const looseGroup = z.object({ name, identities: listOf(z.coerce.string()) });

/** The entries of an invalid file that have no mistake themselves. */
export function soundEntriesIn(bytes: Buffer): IdentityFile {
  const document = parseDocument(String(bytes));
  const entriesOf = <Entry>(key: keyof IdentityFile, entry: z.ZodType<Entry>): Entry[] => {
    const list = document.get(key);
    if (!isSeq(list)) return [];
    const items = list.items.filter(isNode);
    return items.flatMap((item, at) => {
      // The parser drops a line that it cannot place, and that line may have been meant to restrict the entry.
      const [from, to] = [item.range![0], items[at + 1]?.range?.[0] ?? list.range![2]];
      if (document.errors.some(({ pos }) => pos[0] >= from && pos[0] < to)) return [];
      try {
        const parsed = entry.safeParse(item.toJS(document));
        return parsed.success ? [parsed.data] : [];
      } catch (error) {
        // An alias has no anchor.
        if (!(error instanceof ReferenceError)) throw error;
        return [];
      }
    });
  };
  return {
    issuers: entriesOf("issuers", issuer),
    tokens: entriesOf("tokens", token),
    groups: entriesOf("groups", looseGroup),
  };
}

/** Parses the content of `identityFile`. Throws NamedFileError with all problems. */
export function parseIdentityFile(file: string, bytes: Buffer): IdentityFile {
  const refuse = (problem: string, cause?: unknown): never => {
    throw new NamedFileError("identityFile", `${file}: ${problem}${falseBlankAdvice(String(bytes))}`, cause);
  };
  let content: unknown;
  try {
    content = parse(String(bytes)) ?? {};
  } catch (error) {
    if (!(error instanceof YAMLParseError)) return refuse(String(error), error);
    // Keep only the first line of the message. The other lines only quote the file's content.
    return refuse((error.message.split("\n")[0] ?? "").replace(/:$/, ""), error);
  }
  const parsed = schema.safeParse(content);
  if (parsed.success) return parsed.data;
  const problems = parsed.error.issues.map(({ path, message }) => {
    const where = path.map((part) => (typeof part === "number" ? `[${part + 1}]` : `.${String(part)}`)).join("");
    return `${where.slice(1) || "the file"} ${message}`;
  });
  return refuse(problems.join("; "), parsed.error);
}
