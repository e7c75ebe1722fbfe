import { hash } from "node:crypto";
import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { NamedFileError, type ReadNamed } from "../../config/named-files.js";
import type { ParserProcess } from "./parser-process.js";
import type { Schema, SchemaFile } from "./rule.js";

export const SETTING = "contentRulesFile";

/** How many files one schema may consist of. */
const FILES_MAX = 100;

/** Reads a schema and the files that it refers to, and makes sure that it compiles. Throws NamedFileError. */
export async function readSchema(root: string, read: ReadNamed, parser: ParserProcess): Promise<Schema> {
  const files: SchemaFile[] = [];
  let file = root;
  let uri = pathToFileURL(root).href;
  while (files.length < FILES_MAX) {
    files.push({ uri, syntax: /\.ya?ml$/i.test(file) ? "yaml" : "json", text: String(await read(SETTING, file)) });
    const { problem, missing } = await parser
      .compile(files)
      .catch((error: Error) => ({ problem: error.message, missing: undefined }));
    if (problem) throw new NamedFileError(SETTING, `${file}: ${problem}`);
    if (!missing) return { key: hash("sha256", JSON.stringify(files)), files };
    uri = missing.uri;
    file = fileAt(uri, missing.base, root);
  }
  throw new NamedFileError(SETTING, `${root}: refers to more than ${FILES_MAX} files`);
}

/**
 * Maps the referenced `uri` to a local file. `root` is the root schema's file, and `base` is its `$id`. For example,
 * with the base `https://host/a/main.json`, the URI `https://host/a/b/c.json` maps to `b/c.json` beside `root`.
 */
function fileAt(uri: string, base: string, root: string): string {
  const own = pathToFileURL(root).href;
  const to = URL.parse(uri, own);
  const from = URL.parse(base, own);
  try {
    if (to && from && to.origin === from.origin && to.pathname.startsWith("/"))
      return fileURLToPath(new URL(`./${path.relative(path.dirname(from.pathname), to.pathname)}`, own));
  } catch {
    // The URI cannot be converted to a file path. Fall through to the error below.
  }
  throw new NamedFileError(
    SETTING,
    `${root}: refers to ${uri}, which is not fetched: save it beside this file, and refer to it by its file name`,
  );
}
