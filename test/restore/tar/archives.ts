import { execFileSync } from "node:child_process";
import { buffer } from "node:stream/consumers";
import type { ImportOptions, SafefileClient } from "@safefile/client";
import { encodeRecord } from "../../../services/model/pax.js";
import { type WrittenEntry, writeTar } from "../../../services/restore/tar/tar-writer.js";
import { snapshotTree } from "../../support/volume.js";

/** Runs GNU tar. Throws when it fails. */
export const tar = (cwd: string, args: readonly string[], input?: Uint8Array): Buffer =>
  execFileSync("tar", args, {
    cwd,
    input,
    maxBuffer: 1 << 30,
    stdio: "pipe",
    env: { ...process.env, LC_ALL: "C.UTF-8" },
  });

/** An archive of files with any names. */
export function archiveOf(files: Iterable<readonly [string, string]>): Promise<Buffer> {
  async function* entries(): AsyncGenerator<WrittenEntry[]> {
    for (const [path, text] of files) {
      const read = async function* () {
        yield Buffer.from(text);
      };
      const attributes = { mode: 0o644, owner: { uid: 0, gid: 0 }, mtimeNs: 10n ** 18n, xattrs: {} };
      yield [{ path, type: "file", sizeBytes: Buffer.byteLength(text), ...attributes, read }];
    }
  }
  return buffer(writeTar(entries()));
}

export async function ended(client: SafefileClient, { restoreId }: { restoreId: string }) {
  for await (const _ of client.watchRestore(restoreId));
  return await client.getRestore(restoreId);
}

export const imported = async (client: SafefileClient, path: string, archive: Uint8Array, options?: ImportOptions) =>
  ended(client, await client.importTree(path, archive, options));

/** Types, modes, contents and times. Most tar formats keep whole seconds. */
export const factsOf = async (directory: string, unitNs = 1_000_000_000n) =>
  [...(await snapshotTree(directory))].map(([path, { mtimeNs, ...entry }]) => ({
    path,
    ...entry,
    time: mtimeNs / unitNs,
  }));

export const paxRecord = (key: string, value: string): Buffer => Buffer.from(encodeRecord(key, value), "latin1");
