/**
 * Builds the descriptors of a generated file when the program first uses one. All files together take a fifth of a
 * command's time, and most commands call one service.
 *
 * An import of a generated file gets its enums, which need no descriptor, and a getter for each other export.
 */
import { readFileSync } from "node:fs";
import path from "node:path";
import type { Plugin } from "esbuild";

const DESCRIPTOR = /^export const (\w+) = [^;]*;$/gm;

export const lateDescriptors: Plugin = {
  name: "late descriptors",
  setup(on) {
    on.onResolve({ filter: /\/gen\/.*_pb\.js$/ }, ({ path: name, resolveDir, namespace }) =>
      namespace === "file" && name.startsWith(".")
        ? { path: path.relative(on.initialOptions.absWorkingDir!, path.join(resolveDir, name)), namespace: "enums" }
        : undefined,
    );
    const fileOf = (name: string): string => path.join(on.initialOptions.absWorkingDir!, name);
    on.onResolve({ filter: /^getters$/, namespace: "enums" }, ({ importer }) => ({
      path: importer,
      namespace: "getters",
    }));
    on.onResolve({ filter: /^descriptors$/, namespace: "getters" }, ({ importer }) => ({ path: fileOf(importer) }));
    on.onLoad({ filter: /./, namespace: "enums" }, ({ path: name }) => {
      const enums = readFileSync(fileOf(name), "utf8")
        .replace(DESCRIPTOR, "")
        .replace(/^import .*$/gm, "");
      return { contents: `export * from "getters";\n${enums}` };
    });
    on.onLoad({ filter: /./, namespace: "getters" }, ({ path: name }) => {
      const names = [...readFileSync(fileOf(name), "utf8").matchAll(DESCRIPTOR)].map(([, each]) => each);
      return {
        contents: `let real;
for (const name of ${JSON.stringify(names)})
  Object.defineProperty(exports, name, { enumerable: true, get: () => (real ??= require("descriptors"))[name] });`,
      };
    });
  },
};
