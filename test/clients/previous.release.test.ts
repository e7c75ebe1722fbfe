import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { symlink, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { codeOf, ROOT, run } from "../install/machine.js";
import { COMMITS } from "../redis/first-version.js";
import { tempDir } from "../support/cli.js";
import { cleanup, world } from "./first-client.js";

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
  const options =
    "--strict --skipLibCheck --target es2024 --lib es2024,esnext.disposable --module nodenext --types node";
  await run(
    [`${ROOT}/node_modules/.bin/tsc`, ...options.split(" "), ...Object.keys(programs).map((name) => `${name}.mts`)],
    { cwd },
  );
  const outputOf = (name: string) =>
    run([process.execPath, `${name}.mjs`], { cwd, env: { SAFEFILE_ADDRESS: address } });
  assert.match(
    await outputOf("example"),
    /^write: .*\nconflict: .*\ntransaction: .*\nwatch: .*\nupload: .*\nrestore: .*SUCCEEDED\n$/,
  );
  assert.equal(await outputOf("first"), "first\n");
  await outputOf("use");
  assert.equal(readFileSync(`${cwd}/copy.mp4`, "utf8"), "frames");
});
