/** Files and directories of the store that one host replaces or removes while the other one uses them. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { type FilePath, parentOf } from "../../services/model/paths/path.js";
import { removeTree } from "../../services/storage/protocol/names.js";
import { isStale, readWhole } from "../../services/volume/network/stale-names.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { codeOf, type LiveName, type Name, unless, type Volume } from "../../services/volume/volume.js";
import type { Pair } from "./cases.js";

const VERSIONS = 40;

/** Its first byte says how long it is, so a reader can tell a whole version from a mixture. */
const versionOf = (number: number): string => String.fromCharCode(48 + number).repeat(100 + 10 * number);

/** An NFS server holds a removed directory for a moment, and answers differently meanwhile. Rounds meet both. */
const ROUNDS = 6;

function found(answer: unknown): void {
  if (!answer) throw Object.assign(new Error("it is missing"), { code: "ENOENT" });
}

export const STALE_CASES: Readonly<Record<string, (pair: Pair) => Promise<void>>> = {
  async "a file of the store that is replaced all the time is always read whole, on both hosts"({ one, other }) {
    const replace = async (number: number): Promise<void> => {
      const { volume } = one;
      await volume.createWith(volume.control("fenced/draft"), versionOf(number), true);
      await volume.rename(volume.control("fenced/draft"), volume.control("fenced/note"));
    };
    await replace(0);
    let isOver = false;
    const replacing = (async () => {
      for (let number = 1; number < VERSIONS; number++) await replace(number);
    })().finally(() => {
      isOver = true;
    });
    const reading = [one, other].flatMap(({ volume }) => {
      const name = volume.control("fenced/note");
      return [async () => (await readWhole(volume, name))?.toString(), () => volume.readSmall(name)].map(
        async (read) => {
          while (!isOver) {
            const text = (await read()) ?? "missing";
            assert.equal(text, versionOf(text.charCodeAt(0) - 48));
          }
        },
      );
    });
    for (const each of await Promise.allSettled([replacing, ...reading]))
      if (each.status === "rejected") throw each.reason;
  },

  async "an open file of the store that the other host removes is read to its end, or is missing"({ one, other }) {
    const text = "x".repeat(3_000_000);
    for (const open of ["openRead", "openFollowed"] as const) {
      await one.volume.createWith(one.volume.control(`fenced/${open}`), text, true);
      await using handle = await other.volume[open](other.volume.control(`fenced/${open}`));
      await handle.read(Buffer.alloc(10), 0);
      await one.volume.unlink(one.volume.control(`fenced/${open}`));
      assert.equal((await unless(["ENOENT"], handle.read(Buffer.alloc(10), text.length - 10))) ?? 10, 10);
      assert.equal((await unless(["ENOENT"], handle.stat()))?.sizeBytes ?? text.length, text.length);
    }
  },

  async "I10: a write to a log that the other host has just removed does not end the replica"({ roots }) {
    await writeFile(`${roots[0]}/rotated.log`, "one\n");
    const failures: unknown[] = [];
    const volume = await PosixVolume.open(roots[1], "network", (error) => void failures.push(error));
    try {
      await using live = await volume.locate("rotated.log" as FilePath);
      await using file = await volume.openWrite(live);
      await rm(`${roots[0]}/rotated.log`);
      await unless(["ESTALE", "ENOENT"], file.write(Buffer.from("two\n"), 4));
    } finally {
      await volume.close();
    }
    assert.deepEqual(failures, []);
  },

  async "I2: no look is stale at a live file whose directory the other host has made again"({
    roots,
    other: { volume },
  }) {
    const looks: Record<string, (live: LiveName) => Promise<unknown>> = {
      extended: (live) => volume.extended(live),
      examine: ({ path }) => volume.examine(path, 3),
      peek: ({ path }) => volume.peek(path),
      dryRun: ({ path }) => volume.dryRun(path, "in"),
      rights: ({ path }) => volume.rights(parentOf(path) as FilePath),
      listLive: ({ path }) => volume.listLive(parentOf(path) as FilePath),
    };
    const stale: string[] = [];
    for (const [call, look] of Object.entries(looks))
      for (const removed of [`${call}-file/f`, ...Array.from({ length: ROUNDS }, (_, round) => `${call}-${round}`)]) {
        const top = removed.split("/")[0];
        const make = async (): Promise<void> => {
          await mkdir(`${roots[0]}/${top}`, { recursive: true });
          await writeFile(`${roots[0]}/${top}/f`, "new");
        };
        await make();
        await volume.refresh(`${top}/f` as FilePath);
        await using live = await volume.locate(`${top}/f` as FilePath);
        await volume.stat(live);
        await rm(`${roots[0]}/${removed}`, { recursive: true });
        await make();
        if (await look(live).then(() => false, isStale)) stale.push(removed);
      }
    assert.deepEqual(stale, []);
  },

  async "a live name outlasts its open directory, which the other host has removed, or made again"({
    roots,
    other: { volume },
  }) {
    const staged = async (): Promise<Name> => {
      const name = volume.control(`fenced/${randomUUID()}`);
      await volume.createWith(name, "staged", false);
      return name;
    };
    const below = ({ path }: LiveName) => `${parentOf(path)}/new/f` as FilePath;
    const calls: Record<string, (live: LiveName) => Promise<unknown>> = {
      extended: (live) => volume.extended(live),
      unlink: (live) => volume.unlink(live),
      renameTo: async (live) => volume.rename(await staged(), live),
      renameFrom: (live) => volume.rename(live, volume.control(`fenced/${randomUUID()}`)),
      parents: async (live) => (await volume.locateWithParents(below(live))).live[Symbol.asyncDispose](),
      removeEmpty: ({ path }) => volume.removeEmpty([parentOf(path) as FilePath]),
      date: ({ path }) => volume.dateDirectory(parentOf(path) as FilePath, 0n),
      giveRights: async ({ path }) => volume.giveRights(parentOf(path) as FilePath, 0o750, (await volume.rights(""))!),
    };
    const wrong: string[] = [];
    for (const [call, run] of Object.entries(calls))
      for (let round = 0; round <= ROUNDS; round++) {
        const isMadeAgain = round > 0;
        const top = `${call}-${round}`;
        const path = `${top}/in/f` as FilePath;
        const make = async (): Promise<void> => {
          await mkdir(`${roots[0]}/${top}/in`, { recursive: true });
          await writeFile(`${roots[0]}/${path}`, "old");
        };
        await make();
        await volume.refresh(path);
        await using live = await volume.locate(path);
        await volume.stat(live);
        await rm(`${roots[0]}/${top}`, { recursive: true });
        if (isMadeAgain) await make();
        const code = await run(live).then(() => undefined, codeOf);
        // Only GlusterFS always answers ESTALE in a removed directory. Others may answer ENOENT, as a local disk does.
        const mustSucceed = isMadeAgain && volume.keepsOldNames;
        if (code !== undefined && (mustSucceed || code !== "ENOENT")) wrong.push(`${top}: ${code}`);
      }
    assert.deepEqual(wrong, []);
  },

  async "I12: an open directory is not reopened through a link that the other host has put in its place"({
    roots,
    other: { volume },
  }) {
    await mkdir(`${roots[0]}/private`);
    await writeFile(`${roots[0]}/private/f`, "private");
    for (let round = 0; round < ROUNDS; round++) {
      const top = `${roots[0]}/linked-${round}`;
      const path = `linked-${round}/f` as FilePath;
      await mkdir(top);
      await writeFile(`${top}/f`, "old");
      await volume.refresh(path);
      await using live = await volume.locate(path);
      await volume.stat(live);
      await rm(top, { recursive: true });
      await symlink("private", top);
      await assert.rejects(volume.unlink(live));
      assert.equal(await readFile(`${roots[0]}/private/f`, "utf8"), "private");
    }
  },

  async "I7: no call is stale in a directory of the store that the other host has removed, or made again"({
    one,
    other,
  }) {
    const calls: Record<string, (volume: Volume, at: (below: string) => Name) => Promise<unknown>> = {
      list: async (volume, at) => found((await volume.list(at("")))?.includes("file")),
      stat: async (volume, at) => found(await volume.stat(at("/file"))),
      read: async (volume, at) => found(await readWhole(volume, at("/file"))),
      create: (volume, at) => volume.createWith(at("/new"), "", false),
      unlink: (volume, at) => volume.unlink(at("/file")),
      mkdir: (volume, at) => volume.makeDirectory(at("/new")),
      rmdir: (volume, at) => volume.removeDirectory(at("")),
      sync: (volume, at) => volume.syncDirectory(at("")),
      renameFrom: (volume, at) => volume.rename(at("/file"), at(".moved")),
      renameTo: (volume, at) => volume.rename(at(".source"), at("/new")),
      linkFrom: (volume, at) => volume.link(at("/file"), at(".linked")),
      linkTo: (volume, at) => volume.link(at(".source"), at("/new")),
    };
    const wrong: string[] = [];
    for (const [call, make] of Object.entries(calls))
      for (let round = 0; round <= ROUNDS; round++) {
        const isMadeAgain = round > 0;
        const top = `fenced/${call}-${round}`;
        const fill = async ({ volume } = one): Promise<void> => {
          for (const each of [top, `${top}/in`]) await volume.makeDirectory(volume.control(each));
          for (const each of ["in/file", "in.source"])
            await volume.createWith(volume.control(`${top}/${each}`), "a", true);
        };
        const at = (below: string): Name => other.volume.control(`${top}/in${below}`);
        await fill();
        assert.equal((await readWhole(other.volume, at("/file")))?.toString(), "a");
        await removeTree(one.volume, top);
        if (isMadeAgain) await fill();
        const code = await make(other.volume, at).then(() => undefined, codeOf);
        const allowed = isMadeAgain ? [undefined, "ENOTEMPTY"] : [undefined, "ENOENT"];
        if (!allowed.includes(code)) wrong.push(`${top}: ${code}`);
      }
    assert.deepEqual(wrong, []);
  },
};
