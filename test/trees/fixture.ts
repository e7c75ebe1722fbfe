import assert from "node:assert/strict";
import { lstat, mkdir, readdir, readFile, readlink, writeFile } from "node:fs/promises";
import path from "node:path";
import type { SafefileClient, TreeStep } from "@safefile/client";
import { run } from "../restore/jobs.js";

export const write = (name: string, content: string | Uint8Array = name, more: object = {}): TreeStep => ({
  action: "write",
  path: name,
  data: Buffer.from(content),
  ...more,
});

/** Writes files as another program would. */
export async function plant(volume: string, files: Readonly<Record<string, string | Uint8Array>>): Promise<void> {
  for (const [name, content] of Object.entries(files)) {
    await mkdir(path.dirname(path.join(volume, name)), { recursive: true });
    await writeFile(path.join(volume, name), content);
  }
}

/** `count` small files in directories of 100. */
export const manyIn = (tree: string, count: number, version = ""): Record<string, string> =>
  Object.fromEntries(
    Array.from({ length: count }, (_, at) => [`${tree}/${Math.floor(at / 100)}/${at}`, `${version}${at}`]),
  );

/** What is below `tree`: the text of each file, "-> target" for a link, and "/" for a directory. */
export async function shown(volume: string, tree: string): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  const root = path.join(volume, tree);
  const pending = [""];
  for (let directory = pending.pop(); directory !== undefined; directory = pending.pop())
    for (const entry of await readdir(path.join(root, directory), { withFileTypes: true }).catch(() => [])) {
      const name = path.join(directory, entry.name);
      if (entry.isDirectory()) pending.push(name);
      const file = path.join(root, name);
      found[name] = entry.isDirectory()
        ? "/"
        : entry.isFile()
          ? await readFile(file, "latin1")
          : `-> ${await readlink(file)}`;
    }
  return found;
}

export const modeAt = async (volume: string, name: string): Promise<number> =>
  (await lstat(path.join(volume, name))).mode & 0o7777;

export async function undo(client: SafefileClient, operationId: string) {
  const ended = await run(client, { tree: true, point: { case: "undo", value: { operationId } } });
  assert.deepEqual(
    ended.items.filter(({ error }) => error),
    [],
  );
  return ended;
}

/** Fails unless the store is sound and no transaction has left a file. */
export async function assertClean(client: SafefileClient, volume: string): Promise<void> {
  for await (const { event } of client.verifyStore({ dryRun: true }))
    if (event.case === "finding")
      assert.fail(JSON.stringify(event.value, (_, each) => (typeof each === "bigint" ? String(each) : each)));
  const names = (directory: string) => readdir(path.join(volume, ".safefile", directory)).catch(() => []);
  assert.deepEqual(await names("trees"), []);
  assert.deepEqual(
    (await names("history/packs")).filter((name) => name.startsWith("draft")),
    [],
  );
}
