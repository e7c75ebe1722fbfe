/** The licenses.txt of a bundle: a heading for each bundled library, then its notice. */
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { ROOT } from "../packages/contents.js";

interface Library {
  readonly name: string;
  readonly version: string;
  readonly license: string;
}

/** `inputs` are the bundled files, relative to the repository. */
export function licensesOf(program: string, inputs: readonly string[]): string {
  const read = (...parts: string[]): string => readFileSync(path.join(ROOT, ...parts), "utf8");
  const directories = new Set(inputs.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+\//.exec(file)?.[0] ?? []));
  const sections = [...directories].sort().map((directory) => {
    const { name, version, license } = JSON.parse(read(directory, "package.json")) as Library;
    // Some packages have no such file, and a notice at the top of each source instead.
    const files = readdirSync(path.join(ROOT, directory)).filter((file) => /^(licen[cs]e|notice)\b/i.test(file));
    const notices =
      files.length > 0
        ? files.map((file) => read(directory, file))
        : inputs
            .filter((file) => file.startsWith(directory))
            .flatMap((file) => /^\/\/ Copyright.*\n(?:\/\/.*\n)*/.exec(read(file))?.[0].replace(/^\/\/ ?/gm, "") ?? []);
    return `== ${name} ${version.replace(/^v/, "")}: ${license}\n\n${[...new Set(notices)].sort().join("\n")}`;
  });
  return [`The Safefile ${program} contains these libraries.\n`, ...sections].join("\n");
}

export const librariesIn = (licenses: string): Library[] =>
  [...licenses.matchAll(/^== (\S+) (\S+): (.+)$/gm)].map(([, name = "", version = "", license = ""]) => ({
    name,
    version,
    license,
  }));
