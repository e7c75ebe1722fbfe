import { hash } from "node:crypto";
import { readSource } from "../packages/contents.js";
import { bundle, type Folders, replaceFiles, startedBy } from "./bundle.js";
import { lateDescriptors } from "./late-descriptors.js";
import { licensesOf } from "./licenses.js";

const FOLDERS: Folders = { from: "clients/cli/dist", to: "clients/cli/bundle" };

/**
 * Bundles the command with the packages that every call needs. The `dependencies` of its package.json stay outside,
 * and each is loaded by the code that uses it.
 */
export async function bundleCommand(): Promise<void> {
  const { dependencies, optionalDependencies } = JSON.parse(readSource("clients/cli/package.json"));
  // grpc-js loads proto-loader only to serve channelz and to read load reports, which the command never asks for.
  const external = [...Object.keys({ ...dependencies, ...optionalDependencies }), "@grpc/proto-loader"];
  // `safefile.cjs` runs this as a script, in which `import()` does not work.
  const main = await bundle(["main.js"], FOLDERS, {
    define: { "import.meta.url": "bundleUrl" },
    external,
    plugins: [lateDescriptors],
    format: "cjs",
    target: "node20.9",
    supported: { "dynamic-import": false },
  });
  const script = `(function (require, bundleUrl) {\n"use strict";\n${main.files.get("main.js")}})\n`;
  const files = new Map([
    ["safefile.cjs", readSource(`${FOLDERS.from}/safefile.cjs`).replace(/^\/\/# sourceMappingURL=.*$/m, "")],
    // The digest names the code cache.
    ["main.js", `// ${hash("sha256", script)}\n${script}`],
  ]);
  const inputs = [...main.inputs];
  for (const entry of startedBy(main.inputs, FOLDERS)) {
    const worker = await bundle([entry], FOLDERS, { external, format: "esm", target: "node20.9" });
    files.set(entry, worker.files.get(entry)!);
    inputs.push(...worker.inputs);
  }
  replaceFiles(FOLDERS.to, files.set("licenses.txt", licensesOf("command", inputs)));
}
