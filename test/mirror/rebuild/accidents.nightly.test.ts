/** Accidents that meet the whole share with its `.safefile`, while a replica runs. */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import test from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { SafefileClient } from "@safefile/client";
import { packed } from "../../history/root/site.js";
import { startReceiver } from "../../monitoring/telemetry/receiver.js";
import { Cleanup } from "../../support/cleanup.js";
import { stdoutOf } from "../../support/cli.js";
import { eventually } from "../../support/eventually.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";
import { connect } from "../../support/world.js";
import { findingsOf, mirrored } from "./origin.js";

const SERVER = fileURLToPath(new URL("../../../services/server/main.js", import.meta.url));
const run = promisify(execFile);
/** These tools fail where the replica makes or removes a name meanwhile. */
const shell = (script: string, ...words: string[]) => run("sh", ["-c", `${script}; true`, "sh", ...words]);

/** Where the history survives. */
interface Source {
  /** `outside` is an empty directory beside the share. */
  env(outside: string): Record<string, string>;
  /** Resolves when all that was acknowledged is there. */
  settle(client: SafefileClient, outside: string): Promise<void>;
}

const SOURCES: Record<string, Source> = {
  "only a mirror": {
    env: (outside) => ({ SAFEFILE_MIRROR_URL: `file://${outside}` }),
    settle: (client) => mirrored(client),
  },
  "a history root": {
    env: (outside) => ({ SAFEFILE_HISTORY_ROOT: outside, SAFEFILE_COMPACT_MS: "1000" }),
    settle: (_client, outside) => packed(outside),
  },
};

interface Accident {
  strike(volume: string, oldCopy: string): unknown;
  /** In the event of the webhook. */
  readonly cause: RegExp;
  readonly isSurvived?: true;
}

const ACCIDENTS: Record<string, Accident> = {
  "rm -rf": { strike: (volume) => shell('rm -rf "$1"/share "$1"/.safefile', volume), cause: /deleted or renamed/ },
  "find -delete": { strike: (volume) => shell('find "$1" -type f -delete', volume), cause: /deleted or renamed/ },
  "chmod -R": { strike: (volume) => shell('chmod -R a+rX "$1"', volume), cause: /mode 755/, isSurvived: true },
  // As on a large tree: several heartbeats pass before it reaches the store.
  "a slow chmod -R": {
    strike: (volume) => shell('cd "$1"; chmod a+rX .; chmod -R a+rX share; sleep 3; chmod -R a+rX .safefile', volume),
    cause: /mode 755/,
    isSurvived: true,
  },
  "rsync --delete": {
    strike: (volume, oldCopy) => shell('rsync -a --delete "$2/" "$1"', volume, oldCopy),
    cause: /older copy/,
  },
  "an encryption": { strike: encrypt, cause: /has overwritten/ },
};

function encrypt(volume: string): void {
  for (const entry of fs.readdirSync(volume, { recursive: true, withFileTypes: true })) {
    const file = `${entry.parentPath}/${entry.name}`;
    const found = fs.statSync(file, { throwIfNoEntry: false });
    if (found?.isFile()) fs.writeFileSync(file, randomBytes(found.size));
    else if (found) fs.writeFileSync(`${file}/README.txt`, "pay");
  }
}

const treeOf = (top: string): string[] =>
  fs
    .readdirSync(top)
    .map((name) => `${name} ${fs.statSync(`${top}/${name}`).mode} ${fs.readFileSync(`${top}/${name}`)}`);

/** The arguments of the first command in `text` that begins with `start`. */
const commandIn = (text: string, start: string): string[] | undefined =>
  new RegExp(`\`(${start} [^\`]+)\``).exec(text)?.[1]?.split(" ").slice(1);

for (const [column, source] of Object.entries(SOURCES))
  for (const [row, accident] of Object.entries(ACCIDENTS))
    test(`I22: with ${column}, the webhook hears of ${row}, and two printed commands undo it`, async (t) => {
      const cleanup = Cleanup.of(t);
      const volume = await tempVolume(cleanup);
      const outside = await tempVolume(cleanup);
      const oldCopy = await tempVolume(cleanup);
      const receiver = await startReceiver(cleanup);
      const redis = await startRedis({ cleanup });
      const env = {
        ...receiver.env,
        ...source.env(outside),
        SAFEFILE_LEASE_MS: "1000",
        SAFEFILE_INCARNATION_DEAD_MS: "1000",
      };
      const start = () => startReplica({ cleanup, volume, redis: [redis.url], env });
      const idOf = (): string => JSON.parse(fs.readFileSync(`${volume}/.safefile/format`, "utf8")).volumeId;
      let replica = await start();
      let { client } = connect(cleanup, replica);
      const cli = (...words: string[]) => stdoutOf(words, { address: replica.address });
      const captured = () => eventually(async () => assert.match(await cli("--json", "schedules"), /succeeded/i));
      await client.write("share/a", Buffer.from("one"));
      await source.settle(client, outside);
      await shell('rsync -a "$1/" "$2"', volume, oldCopy);
      await client.write("share/a", Buffer.from("second"));
      fs.writeFileSync(`${volume}/share/private`, "secret", { mode: 0o600 });
      await cli("capture", "share", "--every", "1h");
      await captured();
      await source.settle(client, outside);
      const tree = treeOf(`${volume}/share`);
      const id = idOf();

      await accident.strike(volume, oldCopy);
      let printed = await eventually(() => {
        const event = receiver.taken().find(({ message }) => accident.cause.test(message));
        return event?.message ?? assert.fail(replica.logs());
      });
      if (!accident.isSurvived) {
        assert.equal((await replica.exited).code, 70);
        const refusal = await start().then(() => "it has started", String);
        const words = commandIn(refusal, "safefile-server rebuild") ?? assert.fail(refusal);
        assert.deepEqual(commandIn(printed, "safefile-server rebuild"), words);
        printed = (await run(process.execPath, [SERVER, ...words], { env })).stdout;
        replica = await start();
        ({ client } = connect(cleanup, replica));
      }
      const restore = commandIn(printed, "safefile restore");
      if (restore) await cli(...restore);

      assert.deepEqual([treeOf(`${volume}/share`), idOf()], [tree, id], printed);
      assert.equal(fs.statSync(`${volume}/.safefile`).mode & 0o777, 0o700);
      assert.equal(await cli("cat", "share/a", "--revision", "1"), "one");
      assert.deepEqual(await findingsOf(client), []);
      await client.write("share/a", Buffer.from("three"));
      await source.settle(client, outside);
    });
