import type { Syntax } from "../rule.js";
import { parseJson } from "./json.js";
import type { ParsedDocument } from "./parsed-document.js";
import { parseToml } from "./toml.js";
import { parseYaml } from "./yaml.js";

/** The parser for each syntax. Each returns at least one document, or throws MalformedError. */
export const SYNTAXES: Readonly<Record<Syntax, (text: string) => ParsedDocument[]>> = {
  json: parseJson,
  yaml: parseYaml,
  toml: parseToml,
};
