import assert from "node:assert/strict";
import { hash } from "node:crypto";
import path from "node:path";
import type { Plugin } from "esbuild";
import { ROOT } from "../packages/contents.js";
import { bundle, type Folders, replaceFiles, startedBy, TOP } from "./bundle.js";
import { licensesOf } from "./licenses.js";
import { COMMONJS, installedProtos } from "./packages.js";

const FOLDERS: Folders = { from: "dist/services", to: "dist/bundle" };

/** The program of a replica, and what it runs in other threads and processes. */
const ENTRIES = [
  "main.js",
  "volume/thread/kernel.js",
  "volume/scan/worker.js",
  "volume/fill/worker.js",
  "storage/protocol/fast-path/on-thread.js",
  "history/packs/worker.js",
  "read/diff/worker.js",
  "write/content-rules/parser/main.js",
];

/**
 * `node --import` loads these before the bundle, for telemetry and for tests. They and all that they import stay
 * outside it, so that both sides see one instance.
 */
export const PRELOADED = ["monitoring/telemetry/register.js", "storage/protocol/fast-path/counts.js"];

const EXTERNAL = [
  // These load native code or WebAssembly from their own folders.
  "koffi",
  "@node-rs/crc32",
  "@cedar-policy/cedar-wasm",
  // Telemetry instruments it when Node loads it.
  "ioredis",
  // Its main file hides its `require` calls from a bundler.
  "jsonc-parser",
  // It starts its threads from a file in its own folder.
  "tinypool",
  // Only a replica with a mirror in S3 loads it, and it would slow every build.
  "@aws-sdk/client-s3",
  "@smithy/node-http-handler",
];

async function keepPreloadedOutside(): Promise<Plugin> {
  const { inputs } = await bundle(PRELOADED, FOLDERS, { format: "esm", packages: "external" });
  const outside = new Set(inputs.map((file) => path.join(ROOT, file)));
  const filter = new RegExp(`/(${inputs.map((file) => path.basename(file, ".js")).join("|")})\\.js$`);
  return {
    name: "preloaded modules",
    setup: (on) =>
      on.onResolve({ filter }, ({ path: name, resolveDir }) => {
        const file = path.join(resolveDir, name);
        return outside.has(file)
          ? { path: TOP + path.relative(path.join(ROOT, FOLDERS.to), file), external: true }
          : undefined;
      }),
  };
}

/** Gives the bundle the identity that its workers check (services/model/build.ts). */
function markBuild(files: Map<string, string>): void {
  const mark = "DIGEST_OF_BUNDLE";
  const whole = [...files.values()].sort().join("");
  assert(whole.includes(mark), "services/model/build.ts must be part of the bundle");
  const digest = hash("sha256", whole).slice(0, mark.length);
  for (const [name, text] of files) files.set(name, text.replaceAll(mark, digest));
}

export async function bundleReplica(): Promise<void> {
  const { files, inputs } = await bundle(ENTRIES, FOLDERS, {
    format: "esm",
    splitting: true,
    external: EXTERNAL,
    plugins: [await keepPreloadedOutside(), installedProtos],
    banner: { js: COMMONJS },
  });
  for (const entry of startedBy(inputs, FOLDERS))
    assert(ENTRIES.includes(entry), `services/${entry} is started by its URL: add it to scripts/bundle/replica.ts`);
  markBuild(files);
  replaceFiles(FOLDERS.to, files.set("licenses.txt", licensesOf("server", inputs)));
}
