import { existsSync, lstatSync, readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import {
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  type ParsedNode,
  parseDocument,
  type YAMLError,
} from "yaml";
import { mayHoldSecret } from "./secret-urls.js";
import { FALSE_BLANK, TextError, textOf } from "./text.js";
import { type RawSetting, shown } from "./value.js";

/** The settings cannot be used. The message has one line for each problem. */
export class ConfigError extends Error {}

export const FILE_DEFAULT = "safefile.yaml";
/** File names that people use by mistake for `safefile.yaml`. */
const LOOKS_LIKE_IT = /^safefile\.ya?ml(\.txt)?$/i;

/** Reads the settings file. Only the default file may be missing, which sets nothing. Throws ConfigError. */
export function readConfigFile(named: string | undefined): ReadonlyMap<string, RawSetting> {
  const file = named ?? FILE_DEFAULT;
  const bytes = read(file, named !== undefined);
  if (!bytes) return new Map();
  try {
    return settingsIn(textOf(bytes), file);
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    throw new ConfigError(`${error.line > 0 ? `${file}, line ${error.line}` : file}: ${error.message}`);
  }
}

function read(file: string, isNamed: boolean): Uint8Array | undefined {
  try {
    return readFileSync(file);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" && lstatSync(file, { throwIfNoEntry: false }))
      throw new ConfigError(`${file} is a link to a file that does not exist`);
    if (code === "ENOENT" && isNamed) throw new ConfigError(`${file} does not exist (SAFEFILE_CONFIG)`);
    if (code === "ENOENT") return assertNoneLike(file);
    if (code === "EISDIR")
      throw new ConfigError(
        `${file} is a directory: put the file there (Docker makes a directory where a file to be mounted is missing)`,
      );
    if (code === "EACCES" && !isNamed && !existsSync("."))
      throw new ConfigError(
        `user ${process.geteuid?.()} may not look for ${file} in the working directory: start in another one, such as /`,
      );
    if (code === "EACCES")
      throw new ConfigError(`${file} may not be read by user ${process.geteuid?.()}: chmod or chown it`);
    throw new ConfigError(`${file} cannot be read: ${(error as Error).message}`, { cause: error });
  }
}

/**
 * Throws if the directory has a file with a similar name, such as `safefile.yml`. The replica would otherwise ignore
 * the user's settings, and silently start with the defaults.
 */
function assertNoneLike(file: string): undefined {
  let names: string[] = [];
  try {
    names = readdirSync(path.dirname(path.resolve(file)));
  } catch {
    // Without the right to list the directory, the check is left out.
  }
  const like = names.find((name) => LOOKS_LIKE_IT.test(name));
  if (like) throw new ConfigError(`${like} is not read: rename it to ${file}, or set SAFEFILE_CONFIG=${like}`);
}

function settingsIn(text: string, file: string): ReadonlyMap<string, RawSetting> {
  const lines = new LineCounter();
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false });
  const lineOf = (position: number): number => lines.linePos(position).line;
  const at = (node: Node | null | undefined): string => `${file}, line ${lineOf(node?.range?.[0] ?? 0)}`;
  const quoted = (line: number): string => shown((text.split("\n")[line - 1] ?? "").trim());
  if (document.errors.length > 0)
    throw new ConfigError(
      document.errors
        .map((error) => ({ error, line: lineOf(error.pos[0]) }))
        .map(
          ({ error, line }) =>
            `${file}, line ${line}: ${quoted(line)}: ${said(error, text.split("\n")[line - 1] ?? "")}`,
        )
        .join("\n"),
    );
  const { contents } = document;
  if (contents === null || (isScalar(contents) && contents.value === null)) return new Map();
  if (!isMap<ParsedNode, ParsedNode | null>(contents)) {
    const line = lineOf(contents.range[0]);
    const why = isSeq(contents) ? "is a list: write settings without the dash" : "is no setting";
    throw new ConfigError(
      `${file}, line ${line}: ${quoted(line)} ${why}, as \`leaseMs: 5000\`, a blank after the colon`,
    );
  }
  const problems: string[] = [];
  const settings = new Map<string, RawSetting>();
  for (const { key, value } of contents.items) {
    const typed = isScalar(key) ? String(key.value) : String(key);
    const name = mayHoldSecret(typed) ? "…" : typed;
    const node = isAlias(value) ? value.resolve(document) : value;
    const written = isSeq<Node>(node) ? node.items.map(textIn) : textIn(node);
    const isWhole = Array.isArray(written) ? !written.includes(undefined) : written !== undefined;
    if (isWhole) settings.set(name, { value: written as RawSetting["value"], where: at(key) });
    else if (isMap(node))
      problems.push(`${name}: holds settings of its own; all stand at the left margin (${at(key)})`);
    else problems.push(`${name}: has no value; take the line out for the default (${at(key)})`);
  }
  if (problems.length > 0) throw new ConfigError(problems.join("\n"));
  return settings;
}

/** The text of a plain value; undefined for a missing value, a list or a map. */
function textIn(node: unknown): string | undefined {
  if (!isScalar(node) || node.value === null) return undefined;
  return (node.type === "PLAIN" ? (node.source ?? String(node.value)) : String(node.value)).trim();
}

/** Explains an error of the YAML parser, with advice where the parser gives none. */
function said({ code, message: own }: YAMLError, line: string): string {
  // The parser's messages quote the text that it does not understand.
  const message = mayHoldSecret(line + own)
    ? "is not valid YAML: close all brackets, and put a URL in single quotes"
    : own;
  if (FALSE_BLANK.test(line)) return `${message}. There is a no-break space, or one like it: type an ordinary one`;
  if (code === "DUPLICATE_KEY") return "is there twice: take one of them out";
  if (code === "TAB_AS_INDENT") return "begins with a tab: use blanks, or none";
  if (code === "MULTIPLE_DOCS") return "begins a second document: take this line out";
  return message;
}
