import type { Syntax } from "../rule.js";
import { parseJson } from "./json.js";
import type { Parsed } from "./parsed.js";
import { parseToml } from "./toml.js";
import { parseYaml } from "./yaml.js";

/** The parser for each syntax. Each returns at least one document, or throws MalformedError. */
export const SYNTAXES: Readonly<Record<Syntax, (text: string) => Parsed[]>> = {
  json: parseJson,
  yaml: parseYaml,
  toml: parseToml,
};
