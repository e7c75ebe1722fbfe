import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { copyFile, symlink, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { codeOf, ROOT, run } from "../install/machine.js";
import { COMMITS } from "../redis/first-version.js";
import { tempDir } from "../support/cli.js";
import { cleanup, world } from "./first-client.js";

const TSC = `${ROOT}/node_modules/.bin/tsc`;
const STRICT = "--strict --skipLibCheck --target es2024 --lib es2024,esnext.disposable --module nodenext --types node";
const EXAMPLE_OUTPUT = /^write: .*\nconflict: .*\ntransaction: .*\nwatch: .*\nupload: .*\nrestore: .*SUCCEEDED\n$/;

test("the programs that came with the TypeScript client of 0.2.0 compile and run unchanged", async (t) => {
  const show = (file: string) => run(["git", "show", `${COMMITS["0.2.0"]}:clients/typescript/${file}`]);
  const example = await show("example/main.ts").catch(() => undefined);
  if (example === undefined) return t.skip("needs the git history");
  const { address } = world.replica;
  const cwd = await tempDir(cleanup);
  await symlink(`${ROOT}/node_modules`, `${cwd}/node_modules`);
  await writeFile(`${cwd}/README.md`, await show("README.md"));
  const fromReadme = (words: string) => codeOf(`${cwd}/README.md`, words).replace("127.0.0.1:7420", address);
  const programs = { example, first: fromReadme("hello.txt"), use: fromReadme("video.mp4") };
  for (const [name, code] of Object.entries(programs)) await writeFile(`${cwd}/${name}.mts`, code);
  await writeFile(`${cwd}/video.mp4`, "frames");
  await run([TSC, ...STRICT.split(" "), ...Object.keys(programs).map((name) => `${name}.mts`)], { cwd });
  const outputOf = (name: string) =>
    run([process.execPath, `${name}.mjs`], { cwd, env: { SAFEFILE_ADDRESS: address } });
  assert.match(await outputOf("example"), EXAMPLE_OUTPUT);
  assert.equal(await outputOf("first"), "first\n");
  await outputOf("use");
  assert.equal(readFileSync(`${cwd}/copy.mp4`, "utf8"), "frames");
});

test("the example of 0.6.0 runs unchanged, with this TypeScript client and with its own", async (t) => {
  const cwd = await tempDir(cleanup);
  // Some sources of the client are links into services/model.
  const files = ["clients/typescript", "services/model", "tsconfig.base.json"];
  const archive = run(["git", "-C", ROOT, "archive", "--output", `${cwd}/old.tar`, COMMITS["0.6.0"], ...files]);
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
  for (const [name, directory] of Object.entries({ present: cwd, old })) {
    const env = { SAFEFILE_ADDRESS: world.replica.address, SAFEFILE_DIRECTORY: name };
    assert.match(await run([process.execPath, "example.mjs"], { cwd: directory, env }), EXAMPLE_OUTPUT);
  }
});
