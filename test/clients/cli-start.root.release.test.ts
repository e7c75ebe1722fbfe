/** What the command loads at its start, and its cache of compiled code. */
import assert from "node:assert/strict";
import { chmod, chown, mkdir, readdir, readFile, stat, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { safefileProcess, tempDir } from "../support/cli.js";
import { served } from "./served.js";

/**
 * Prints the packages that the process has loaded from files, the services that it has decoded, and what became of the
 * cache.
 */
const OBSERVER = `const vm = require("node:vm");
let cache;
const services = [];
const from = Buffer.from;
Buffer.from = (...values) => {
  const bytes = from.apply(Buffer, values);
  if (values[1] === "base64") services.push(...(/(\\w+)_service.proto/.exec(bytes.latin1Slice(0, 60))?.slice(1) ?? []));
  return bytes;
};
vm.Script = class extends vm.Script {
  constructor(source, options) {
    super(source, options);
    if (options?.filename?.endsWith("main.js")) cache = !options.cachedData ? "none" : this.cachedDataRejected ? "rejected" : "used";
  }
};
process.on("exit", () => {
  const packages = Object.keys(require.cache).flatMap((file) => /.*node_modules.((?:@[^/]+.)?[^/]+)/.exec(file)?.[1] ?? []);
  console.error(JSON.stringify({ cache, services, packages: [...new Set(packages)] }));
});`;

test("the start of the command", async (t) => {
  const { cleanup, address, client } = await served(t);
  await client.write("a", Buffer.from("a"));
  const observer = path.join(await tempDir(cleanup), "observer.cjs");
  await writeFile(observer, OBSERVER);
  const observe = async (HOME: string, args = ["stat", "a"], XDG_CACHE_HOME = "") => {
    const env = { HOME, XDG_CACHE_HOME, NODE_OPTIONS: `--require ${observer}` };
    const { code, stderr } = await safefileProcess(args, { address, env });
    assert.equal(code, 0, stderr);
    return JSON.parse(stderr) as { cache: string; services: string[]; packages: string[] };
  };
  const home = await tempDir(cleanup);
  const directory = path.join(home, ".cache/safefile");
  const cacheFile = async () => path.join(directory, (await readdir(directory))[0]!);

  await t.test("only a call fills the cache, which is private", async () => {
    await observe(home, ["--version"]);
    assert.deepEqual(await readdir(home), []);
    assert.equal((await observe(home)).cache, "none");
    assert.equal((await stat(directory)).mode & 0o777, 0o700);
    assert.equal((await stat(await cacheFile())).mode & 0o777, 0o600);
  });

  await t.test("stat runs from the cache and loads no package; other commands load theirs", async () => {
    // A service is decoded at its first use, so a module must not use one while it loads.
    assert.deepEqual(await observe(home), { cache: "used", services: ["file_ops"], packages: [] });
    const large = path.join(await tempDir(cleanup), "large");
    await writeFile(large, Buffer.alloc(4 << 20));
    assert.ok((await observe(home, ["put", large, "large"])).packages.includes("@node-rs/crc32"));
    assert.ok((await observe(home, ["mcp", "--agent", "one"])).packages.includes("@modelcontextprotocol/server"));
  });

  await t.test("the bundle holds only the packages that every call needs", async () => {
    const notices = await readFile(new URL("./bundle/licenses.txt", import.meta.resolve("@safefile/cli/package.json")));
    assert.deepEqual(notices.toString().match(/(?<=^== )\S+/gm), [
      "@bufbuild/protobuf",
      "@grpc/grpc-js",
      "@js-sdsl/ordered-map",
      "@opentelemetry/api",
      "commander",
    ]);
  });

  await t.test("a torn cache is replaced, and old ones are removed", async () => {
    const file = await cacheFile();
    const bytes = await readFile(file);
    await writeFile(file, bytes.fill(0, bytes.length >> 1));
    for (let old = 0; old < 20; old++) await writeFile(path.join(directory, `code-old-${old}`), "");
    assert.equal((await observe(home)).cache, "none");
    assert.equal((await observe(home)).cache, "used");
    assert.ok((await readdir(directory)).length <= 8);
  });

  await t.test("a cache that others can write is not run", async () => {
    await chmod(directory, 0o777);
    assert.equal((await observe(home)).cache, "none");
  });

  await t.test("it works without a place for the cache", async () => {
    for (const HOME of ["", path.join(home, "missing"), observer]) await observe(HOME, ["stat", "a"]);
    assert.deepEqual(await readdir(home), [".cache"]);
  });

  await t.test("XDG_CACHE_HOME names another place", async () => {
    const other = await tempDir(cleanup);
    await observe("", ["stat", "a"], other);
    assert.equal((await readdir(path.join(other, "safefile"))).length, 1);
  });

  await t.test(
    "root leaves nothing in the HOME of another user",
    { skip: process.geteuid?.() !== 0 && "needs root" },
    async () => {
      const other = path.join(await tempDir(cleanup), "home");
      await mkdir(other);
      await chown(other, 12345, 12345);
      await observe(other);
      assert.deepEqual(await readdir(other), []);
    },
  );
});
