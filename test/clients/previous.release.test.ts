import assert from "node:assert/strict";
import { copyFile, symlink } from "node:fs/promises";
import { test } from "node:test";
import { ROOT, run } from "../install/machine.js";
import { COMMITS } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";

const TSC = `${ROOT}/node_modules/.bin/tsc`;
const STRICT = "--strict --skipLibCheck --target es2024 --lib es2024,esnext.disposable --module nodenext --types node";
const EXAMPLE_OUTPUT = /^write: .*\nconflict: .*\ntransaction: .*\nwatch: .*\nupload: .*\nrestore: .*SUCCEEDED\n$/;

test("the example of 0.7.0 runs unchanged, with this TypeScript client and with its own", async (t) => {
  const cleanup = Cleanup.of(t);
  const cwd = await tempDir(cleanup);
  // Some sources of the client are links into services/model.
  const files = ["clients/typescript", "services/model", "tsconfig.base.json"];
  const archive = run(["git", "-C", ROOT, "archive", "--output", `${cwd}/old.tar`, COMMITS["0.7.0"], ...files]);
  if ((await archive.catch(() => undefined)) === undefined) return t.skip("needs the git history");
  await run(["tar", "-xf", "old.tar"], { cwd });
  await symlink(`${ROOT}/node_modules`, `${cwd}/node_modules`);
  const old = `${cwd}/clients/typescript`;
  await copyFile(`${old}/example/main.ts`, `${cwd}/example.mts`);
  await run([TSC, ...STRICT.split(" "), "example.mts"], { cwd });
  await run([TSC, "-p", old, "--noCheck"]);
  // Within a package, Node resolves the name of that package to the package itself.
  await copyFile(`${cwd}/example.mjs`, `${old}/example.mjs`);
  const where = [process.execPath, "--input-type=module", "-e", 'console.log(import.meta.resolve("@safefile/client"))'];
  assert((await run(where, { cwd: old })).includes(`${old}/dist/`));
  const world = await startWorld(cleanup);
  for (const [name, directory] of Object.entries({ present: cwd, old })) {
    const env = { SAFEFILE_ADDRESS: world.replica.address, SAFEFILE_DIRECTORY: name };
    assert.match(await run([process.execPath, "example.mjs"], { cwd: directory, env }), EXAMPLE_OUTPUT);
  }
});
