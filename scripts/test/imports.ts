import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { ROOT } from "./files.js";

/** Also finds the programs that a test starts by `new URL("./main.js", import.meta.url)`. */
const RELATIVE_MODULE = /"(\.\.?\/[^"\n]+)\.js"/g;

/** The product has its own table in touched.ts: nearly each test imports all of it. */
const isProduct = (file: string): boolean => /^(services|clients)\//.test(file);

const direct = new Map<string, readonly string[]>();

function namedIn(source: string): readonly string[] {
  if (!direct.has(source)) {
    const names = [...readFileSync(path.join(ROOT, source), "utf8").matchAll(RELATIVE_MODULE)];
    const files = names.map(([, name]) => path.join(path.dirname(source), `${name}.ts`));
    direct.set(
      source,
      files.filter((file) => existsSync(path.join(ROOT, file))),
    );
  }
  return direct.get(source)!;
}

/** A test file, the modules that it imports, and what those of them import that are not part of the product. */
export function modulesOf(source: string): Set<string> {
  const found = new Set([source]);
  for (const file of found) if (file === source || !isProduct(file)) for (const each of namedIn(file)) found.add(each);
  return found;
}
