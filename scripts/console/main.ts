/** Bundles console/ into dist/console. `make check-types` checks its types. */
import { rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { build } from "esbuild";
import { licensesOf } from "../bundle/licenses.js";
import { ROOT } from "../packages/contents.js";

const outdir = path.join(ROOT, "dist/console");
rmSync(outdir, { recursive: true, force: true });
const { metafile } = await build({
  absWorkingDir: ROOT,
  entryPoints: [
    { in: "console/src/main.tsx", out: "console" },
    { in: "console/src/styles/console.css", out: "console" },
    { in: "console/index.html", out: "index" },
    { in: "console/icon.svg", out: "icon" },
  ],
  loader: { ".html": "copy", ".svg": "copy" },
  outdir,
  bundle: true,
  minify: true,
  format: "esm",
  target: ["chrome123", "firefox128", "safari17.5"],
  legalComments: "none",
  metafile: true,
});
const inputs = Object.values(metafile.outputs).flatMap((output) => Object.keys(output.inputs));
writeFileSync(path.join(outdir, "licenses.txt"), licensesOf("console", inputs));
