/**
 * Joins compiled modules into few files, because Node takes about a millisecond to find and load each one.
 *
 * A bundle mirrors the folder that it is made from, and lies beside it. Each module keeps its own `import.meta.url`
 * within that mirror, so a relative URL leads to the same data file, or to the bundle of the same worker.
 */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { type BuildOptions, build, type Plugin } from "esbuild";
import { ROOT } from "../packages/contents.js";
import { nativeBase64, prefixedBuiltins } from "./packages.js";

export interface Folders {
  /** The compiled modules, relative to the repository. */
  readonly from: string;
  readonly to: string;
}

export interface Bundled {
  /** The text of each file, by its name in `to`. */
  readonly files: Map<string, string>;
  /** The files that went into it, relative to the repository. */
  readonly inputs: readonly string[];
}

/** The URL of a module that a thread or a process runs. */
const STARTED = /new URL\("(\.[^"]+\.js)", import\.meta\.url\)/g;
/** Stands for the way from a file of the bundle to its top folder, until it is known in which file a module ends. */
export const TOP = "TOP_OF_BUNDLE/";
const ERROR_CLASS = /^(?:export )?class (\w+Error)\b/gm;

/** The modules that `inputs` start by their URL. */
export const startedBy = (inputs: readonly string[], { from }: Folders): string[] =>
  inputs
    .filter((file) => file.startsWith(`${from}/`))
    .flatMap((file) =>
      [...readFileSync(path.join(ROOT, file), "utf8").matchAll(STARTED)].map(([, name]) =>
        path.relative(from, path.join(file, "..", name!)),
      ),
    );

/** Bundles `entries`, which are relative to `from`. */
export async function bundle(
  entries: readonly string[],
  { from, to }: Folders,
  options: BuildOptions,
): Promise<Bundled> {
  const ownModules: Plugin = {
    name: "own modules",
    setup: (on) =>
      on.onLoad({ filter: /\.js$/ }, ({ path: file }) => {
        if (file.includes("/node_modules/")) return undefined;
        const mirrored = path.relative(path.join(ROOT, from), file);
        const url = `new URL("${TOP}${mirrored.startsWith("..") ? "main.js" : mirrored}", import.meta.url).href`;
        const code = readFileSync(file, "utf8");
        assert(!/import\.meta\.(?!url)/.test(code), `${file}: a bundle has only import.meta.url`);
        // The bundler renames classes, and errors show the name of theirs. Its option `keepNames` slows every closure.
        const names = [...code.matchAll(ERROR_CLASS)].map(
          ([, name]) => `\nObject.defineProperty(${name}, "name", { value: "${name}" });`,
        );
        // Only with this spelling does the bundler leave out the unused parts of zod, such as its translations.
        const shaken = code.replace('import { z } from "zod"', 'import * as z from "zod"');
        return { contents: shaken.replaceAll("import.meta.url", url) + names.join("") };
      }),
  };
  const { outputFiles, metafile } = await build({
    absWorkingDir: ROOT,
    entryPoints: entries.map((entry) => path.join(from, entry)),
    outbase: from,
    outdir: to,
    bundle: true,
    platform: "node",
    legalComments: "none",
    logLevel: "error",
    // Otherwise a module's text would depend on whether a plugin or the bundler, which reads tsconfig.json, finds it
    // first.
    tsconfigRaw: {},
    ...options,
    plugins: [...(options.plugins ?? []), nativeBase64, prefixedBuiltins, ownModules],
    metafile: true,
    write: false,
  });
  const files = new Map<string, string>();
  for (const file of outputFiles) {
    const name = path.relative(path.join(ROOT, to), file.path);
    files.set(name, file.text.replaceAll(TOP, "../".repeat(name.split("/").length - 1) || "./"));
  }
  return { files, inputs: Object.keys(metafile.inputs) };
}

/** Makes `files` the content of the folder `to`. A program that starts meanwhile never reads half a file. */
export function replaceFiles(to: string, files: ReadonlyMap<string, string>): void {
  const folder = path.join(ROOT, to);
  for (const [name, text] of files) {
    const file = path.join(folder, name);
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(`${file}.new`, text, { mode: text.startsWith("#!") ? 0o755 : 0o644 });
    renameSync(`${file}.new`, file);
  }
  for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" }))
    if (![...files.keys()].some((each) => each === name || each.startsWith(`${name}/`)))
      rmSync(path.join(folder, name), { recursive: true, force: true });
}
