/** The packed TypeScript client in CommonJS, Jest and bundles, on the lowest Node that it supports and on this one. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { VERSION } from "../../services/model/version.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";
import { startWorld } from "../support/world.js";
import { builtPackages, codeOf, outside, ROOT, run, shell } from "./machine.js";

const TOOLS = ["jest@30.5.2", "typescript@5.9.3", "@types/node@20.19.0"];
/** Node's own modules make the bytes, the date and the error of the missing profile. In Jest those have other classes. */
const WORK = `import { createReadStream, readFileSync, statSync } from "node:fs";
import { isReason, SafefileClient } from "@safefile/client";
export type { TestCluster } from "@safefile/client/testing";
export async function work(): Promise<string | undefined> {
  const client = await SafefileClient.fromEnvironment();
  try {
    await client.write("a", readFileSync("word"), { modifiedTime: statSync("word").mtime });
    await client.upload("b", createReadStream("word"));
    await client.lead("boss", () => client.updateText("b", (text) => text + "!"));
    await client.stat("none").catch((error) => isReason(error, "PATH_NOT_FOUND") || Promise.reject(error));
    return (await client.readFiles(["b"])).text("b");
  } finally {
    client.close();
  }
}`;
const FILES = {
  "package.json": "{}",
  word: "hello",
  "work.ts": WORK,
  "main.ts": 'import { work } from "./work"; work().then(console.log);',
  "work.test.js": 'test("works", async () => expect(await require("./out/work").work()).toBe("hello!"), 60000);',
};

test("the client works in its hosts", { timeout: 15 * 60_000 }, async (t) => {
  const { cleanup, replica } = await startWorld(Cleanup.of(t));
  const cwd = await tempVolume(cleanup);
  const place = { cwd, env: { ...outside(), SAFEFILE_ADDRESS: replica.address } };
  for (const [name, text] of Object.entries(FILES)) writeFileSync(`${cwd}/${name}`, text);
  const tarball = `${await builtPackages(cleanup, ["client"])}/safefile-client-${VERSION}.tgz`;
  await run(["npm", "install", "--loglevel=error", "--no-audit", "--ignore-scripts", tarball, ...TOOLS], place);
  for (const kind of ["node16", "commonjs"])
    await shell(
      `node_modules/.bin/tsc main.ts --strict --skipLibCheck --target es2022 --types node --module ${kind} --outDir out`,
      place,
    );
  const bundling = codeOf("clients/typescript/README.md", "esbuild");
  await shell(`PATH=$1/node_modules/.bin:$PATH\n${bundling}`, place, ROOT);

  const lowest = (await run(["bash", "scripts/lowest-node.sh", "install"])).trim();
  for (const [name, node] of Object.entries({ lowest, newest: process.execPath })) {
    for (const program of ["out/main.js", "app.cjs", "app.mjs"])
      await t.test(`${program} on the ${name} Node`, async () =>
        assert.equal(await run([node, program], place), "hello!\n"),
      );
    await t.test(`Jest on the ${name} Node`, async () => {
      await run([node, "node_modules/jest/bin/jest.js", "--cacheDirectory=cache"], place);
    });
  }
});
