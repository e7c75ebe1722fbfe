import { readdirSync, readFileSync, statSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";

/** A tree to measure: its name in the figures, and its files by their relative paths. */
export interface Tree {
  readonly title: string;
  readonly files: ReadonlyMap<string, Buffer>;
}

const EVEN_FILES = 4_000;
const EVEN_BYTES = 16 * 1024;
const FILES_A_DIRECTORY = 100;
const REAL_FILES = 10_000;
/** The most that WriteFiles takes for one file. */
const REAL_BYTES_MAX = 1024 * 1024;

/** Files of one size. Each has a different content, which compresses well. */
export function evenTree(): Tree {
  const files = new Map<string, Buffer>();
  for (let at = 0; at < EVEN_FILES; at++) {
    const text = `${at * 7919} some words of file ${at}; `;
    files.set(`${Math.floor(at / FILES_A_DIRECTORY)}/${at}.txt`, Buffer.alloc(EVEN_BYTES, text));
  }
  return { title: `${EVEN_FILES.toLocaleString("en")} files of ${EVEN_BYTES / 1024} KiB`, files };
}

/** The first files of the installed packages: most are small, and so are their directories. */
export function realTree(): Tree {
  const packages = fileURLToPath(new URL("../../../node_modules", import.meta.url));
  const names = readdirSync(packages, { recursive: true, withFileTypes: true })
    .flatMap((entry) => (entry.isFile() ? path.join(entry.parentPath, entry.name) : []))
    .filter((name) => statSync(name).size <= REAL_BYTES_MAX)
    .sort()
    .slice(0, REAL_FILES);
  const files = new Map(names.map((name) => [path.relative(packages, name), readFileSync(name)]));
  return { title: `${files.size.toLocaleString("en")} files of node_modules`, files };
}
