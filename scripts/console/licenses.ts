/** The console's licenses.txt: a heading for each bundled library, then its notice. */
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";

interface Library {
  readonly name: string;
  readonly version: string;
  readonly license: string;
}

/** `inputs` are the bundled files, relative to `root`. */
export function licensesOf(root: string, inputs: readonly string[]): string {
  const read = (...parts: string[]): string => readFileSync(path.join(root, ...parts), "utf8");
  const directories = new Set(inputs.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+\//.exec(file)?.[0] ?? []));
  const sections = [...directories].sort().map((directory) => {
    const { name, version, license } = JSON.parse(read(directory, "package.json")) as Library;
    // Some packages have no such file, and a notice at the top of each source instead.
    const notices = existsSync(path.join(root, directory, "LICENSE"))
      ? [read(directory, "LICENSE")]
      : inputs
          .filter((file) => file.startsWith(directory))
          .flatMap((file) => /^\/\/ Copyright.*\n(?:\/\/.*\n)*/.exec(read(file))?.[0].replace(/^\/\/ ?/gm, "") ?? []);
    return `== ${name} ${version}: ${license}\n\n${[...new Set(notices)].sort().join("\n")}`;
  });
  return ["The Safefile console contains these libraries.\n", ...sections].join("\n");
}

export const librariesIn = (licenses: string): Library[] =>
  [...licenses.matchAll(/^== (\S+) (\S+): (.+)$/gm)].map(([, name = "", version = "", license = ""]) => ({
    name,
    version,
    license,
  }));
