import assert from "node:assert/strict";
import path from "node:path";
import type { Plugin } from "esbuild";
import { ROOT } from "../packages/contents.js";
import { bundle, type Folders, replaceFiles, startedBy } from "./bundle.js";
import { licensesOf } from "./licenses.js";

const FOLDERS: Folders = { from: "dist/services", to: "dist/bundle" };

/** The program of a replica, and what it runs in other threads and processes. */
const ENTRIES = [
  "main.js",
  "volume/kernel.js",
  "storage/protocol/lane/on-thread.js",
  "history/packs/worker.js",
  "read/diff/worker.js",
  "write/content-rules/parser/main.js",
];

/** `node --import` loads these before the bundle, for telemetry and for tests. Both sides must see one instance. */
const SHARED = [
  "monitoring/telemetry/register.js",
  "monitoring/telemetry/span-budget.js",
  "monitoring/telemetry/export-failures.js",
  "storage/protocol/lane/counts.js",
];

const EXTERNAL = [
  // These read native code, WebAssembly or protos from their own folders.
  "koffi",
  "@node-rs/crc32",
  "@cedar-policy/cedar-wasm",
  "grpc-health-check",
  "@grpc/reflection",
  // Reflection uses it, too.
  "@grpc/grpc-js",
  // Telemetry instruments it when Node loads it.
  "ioredis",
  // Its main file hides its `require` calls from a bundler.
  "jsonc-parser",
  // It starts its threads from a file in its own folder.
  "tinypool",
];

const shared: Plugin = {
  name: "shared modules",
  setup: (on) =>
    on.onResolve({ filter: /\/(register|span-budget|export-failures|counts)\.js$/ }, ({ path: name, resolveDir }) => {
      const file = path.relative(path.join(ROOT, FOLDERS.from), path.join(resolveDir, name));
      return SHARED.includes(file) ? { path: `../services/${file}`, external: true } : undefined;
    }),
};

export async function bundleReplica(): Promise<void> {
  const { files, inputs } = await bundle(ENTRIES, FOLDERS, "import.meta.url", {
    format: "esm",
    splitting: true,
    external: EXTERNAL,
    plugins: [shared],
    // The packages that are CommonJS call `require`, which a module lacks.
    banner: { js: 'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);' },
  });
  for (const entry of startedBy(inputs, FOLDERS))
    assert(
      ENTRIES.includes(entry),
      `services/${entry} is started by its URL: add it to ENTRIES in scripts/bundle/replica.ts`,
    );
  replaceFiles(FOLDERS.to, files.set("licenses.txt", licensesOf("server", inputs)));
}
