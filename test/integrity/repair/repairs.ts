/** What the tests of repairs share. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import path from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import type { SafefileClient } from "@safefile/client";
import { Cleanup, endWithParent } from "../../support/cleanup.js";
import { startRedis } from "../../support/redis.js";
import { tempVolume } from "../../support/volume.js";
import { stored } from "../verify/store.js";
import { Site } from "./site.js";

const SERVER = fileURLToPath(new URL("../../../services/server/main.js", import.meta.url));
export const STACK = /^\s+at |\\n\s+at /m;

/** Runs `safefile-server`. `killAt` ends it when it has printed such a line. */
export async function server(args: readonly string[], killAt?: RegExp) {
  const env = { PATH: process.env.PATH, REDIS_SERVER_BIN: process.env.REDIS_SERVER_BIN };
  const child = spawn(process.execPath, [SERVER, ...args], { env, cwd: path.dirname(SERVER) });
  endWithParent(child);
  let output = "";
  for (const input of [child.stdout, child.stderr])
    createInterface({ input }).on("line", (line) => {
      output += `${line}\n`;
      if (killAt?.test(line)) child.kill(/ready/.test(line) ? "SIGTERM" : "SIGKILL");
    });
  const [code] = await once(child, "close");
  return { code, output };
}

export async function start(t: TestContext, settings = {}) {
  const cleanup = Cleanup.of(t);
  const [root, { url }] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  return { cleanup, root, url, site: new Site(root, url, settings) };
}

export const remove = (root: string, pattern: string): void => {
  for (const file of stored(root, pattern)) rmSync(file, { recursive: true });
};

export const textOf = async (client: SafefileClient, name: string, revision: number): Promise<string> =>
  Buffer.from((await client.readRevision(name, revision)).bytes).toString();

/** Gives `a` three revisions, of which the first `packed` are in a pack. */
export async function fill(site: Site, packed = 2): Promise<void> {
  await using served = await site.serve();
  for (const revision of [1, 2, 3]) {
    await served.client.write("a", Buffer.from(`v${revision}`), { requestId: `request-${revision}` });
    if (revision === packed) await served.client.applyRetention();
  }
}

export async function assertWhole(site: Site): Promise<void> {
  await using served = await site.serve();
  assert.equal((await served.client.write("a", Buffer.from("v4"))).file?.revision, 4n);
  await served.client.applyRetention();
  for (const revision of [1, 2, 3, 4]) assert.equal(await textOf(served.client, "a", revision), `v${revision}`);
}
