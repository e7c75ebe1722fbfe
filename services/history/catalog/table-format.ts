/** A table of the catalog is a gzip file with one line for each entry: its key as JSON, a tab, and its text. */

import { hash } from "node:crypto";
import { gunzipSync, gzipSync } from "node:zlib";
import type { CatalogTable, Entry } from "./state.js";

export const CATALOG_DIRECTORY = "history/catalog";

export const copiesOfTable = ({ name }: Pick<CatalogTable, "name">): [string, string] => [
  `${CATALOG_DIRECTORY}/${name}`,
  `${CATALOG_DIRECTORY}/${name}.copy`,
];

/** The epoch of the manifest for which a file of the directory was written. */
export const epochOfTable = (file: string): number => Number(file.split(".")[3]);

export const digestOfTable = (bytes: Uint8Array): string => hash("sha256", bytes, "base64url");

export const encodeTable = (entries: readonly Entry[]): Buffer =>
  gzipSync(entries.map(([key, text]) => `${JSON.stringify(key)}\t${text}`).join("\n"), { level: 1 });

/** The caller has compared `bytes` with their digest. */
export const decodeTable = (bytes: Uint8Array): Entry[] =>
  gunzipSync(bytes)
    .toString()
    .split("\n")
    .map((line) => {
      const tab = line.indexOf("\t");
      return [JSON.parse(line.slice(0, tab)), line.slice(tab + 1)];
    });

/** About what the entries take as lines. */
export const bytesOf = (entries: readonly (readonly [string, string | null])[]): number =>
  entries.reduce((sum, [key, text]) => sum + key.length + (text?.length ?? 0) + 8, 0);
