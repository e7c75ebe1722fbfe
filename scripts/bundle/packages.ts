/** Changes to libraries as they go into a bundle. None changes what a library does. */
import { readFileSync } from "node:fs";
import { builtinModules, createRequire } from "node:module";
import path from "node:path";
import type { Plugin } from "esbuild";

/**
 * Lets Node decode the descriptors in generated messages. protobuf-es does it in JavaScript, and V8 then spends a
 * twelfth of a command's time on optimizing that loop.
 */
export const nativeBase64: Plugin = {
  name: "native base64",
  setup(on) {
    on.onResolve({ filter: /\/base64-encoding\.js$/ }, ({ importer }) =>
      importer.endsWith("/codegenv2/file.js") ? { path: "base64", namespace: "native" } : undefined,
    );
    on.onLoad({ filter: /^base64$/, namespace: "native" }, () => ({
      contents: 'export const base64Decode = (text) => new Uint8Array(Buffer.from(text, "base64"));',
    }));
  },
};

/** These packages read protos below `__dirname`, which must stay their installed folder. */
export const installedProtos: Plugin = {
  name: "installed protos",
  setup(on) {
    const filter = /\/node_modules\/(@grpc\/grpc-js|@grpc\/reflection|grpc-health-check)\/.*\.js$/;
    on.onLoad({ filter }, ({ path: file }) => {
      const code = readFileSync(file, "utf8");
      if (!code.includes("__dirname")) return undefined;
      const name = filter.exec(file)![1]!;
      const fromMain = path.relative(createRequire(file).resolve(name), path.dirname(file));
      return { contents: code.replaceAll("__dirname", `__installed("${name}", "${fromMain}")`) };
    });
  },
};

/** Defines what CommonJS packages call in a bundle that is a module. */
export const COMMONJS = `const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);
const __installed = (name, fromMain) => require("node:path").join(require.resolve(name), fromMain);`;

/** Gives Node's own modules their prefix, so that each other name in a bundle is a dependency of its package. */
export const prefixedBuiltins: Plugin = {
  name: "prefixed builtins",
  setup: (on) =>
    on.onResolve(
      { filter: new RegExp(`^(${builtinModules.filter((name) => !name.includes(":")).join("|")})$`) },
      ({ path: name }) => ({
        path: `node:${name}`,
        external: true,
      }),
    ),
};
