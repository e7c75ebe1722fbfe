/** Random histories, against what the live tree showed after each step. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cp } from "node:fs/promises";
import { after, test } from "node:test";
import { DiffKind, type FileInfo, FileType, SafefileError } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { FIRST_SEED } from "../support/seed.js";
import { startWorld } from "../support/world.js";
import { asGitSees, collect, diffOf, gitApply, moment } from "./fixture.js";

const SEEDS = Number(process.env.SAFEFILE_TEST_PAST_SEEDS ?? 1);
const STEPS = 40;
/** Their order as names is not that of the paths below them, nor that of UTF-16. */
const NAMES = ["a", "a.b", "a-", "a b", "a.b.c", "\uff21", "😀"];

const cleanup = Cleanup.of({ after });
const { client, volume } = await startWorld(cleanup);

const lineOf = ({ path, type, revision, mode }: FileInfo): string =>
  type === FileType.FILE ? `${path} r${revision} ${mode}` : `${path}/`;

/** An empty directory without a revision leaves no trace, so only those above a file are compared. */
const withFiles = (files: readonly FileInfo[], all = files): string[] =>
  files
    .filter(
      ({ type, path }) =>
        type === FileType.FILE || all.some((each) => each.type === FileType.FILE && each.path.startsWith(`${path}/`)),
    )
    .map(lineOf);

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++)
  test(`ListPast, DiffTree, ListOperations and ListDeleted agree with a random history, seed ${seed}`, async () => {
    let state = seed;
    const below = (bound: number): number => {
      state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
      return Math.floor((state / 2 ** 32) * bound);
    };
    const top = `seed-${seed}`;
    const anyPath = () => [top, ...Array.from({ length: 1 + below(3) }, () => NAMES[below(NAMES.length)])].join("/");
    const local = await tempDir(cleanup);
    const past: { operation: string; time: Date; files: FileInfo[] }[] = [];
    await client.write(`${top}.old/beside`, Buffer.from("another tree"));
    while (past.length < STEPS) {
      const there = past.at(-1)?.files ?? [];
      const old = there[below(there.length)]?.path ?? anyPath();
      const kind = below(9);
      const content = Buffer.from(`same\nstep ${past.length}\n`);
      const change = async () => {
        if (kind === 0) return await client.remove(old, { recursive: true });
        if (kind === 1) return (await client.move(old, anyPath())).result;
        if (kind === 2) return await client.setAttributes(old, { mode: 0o755 });
        return await client.write(kind === 3 ? old : anyPath(), content);
      };
      const done = await change().catch((error: unknown) => assert(error instanceof SafefileError));
      if (!done) continue;
      const files = await collect(client.list(top, { recursive: true }));
      await cp(`${volume}/${top}`, `${local}/${past.length}`, { recursive: true });
      past.push({ operation: done.operationId, time: await moment(), files });
      // So that the history lies in two packs and in the journal.
      if (past.length % 15 === 0) await client.applyRetention();
    }

    for (const [at, { operation, time, files }] of past.entries()) {
      if (at % 3 !== seed % 3 || withFiles(files).length === 0) continue;
      const asOf = below(2) ? time : { operation };
      const pageSize = [1, 3, 1000][below(3)] as number;
      const listed = await collect(client.history.list(top, asOf, { recursive: true, pageSize }));
      assert.deepEqual(withFiles(listed), withFiles(files), `step ${at}`);
      assert.deepEqual(
        listed.map(lineOf),
        files.map(lineOf).filter((line) => listed.map(lineOf).includes(line)),
      );
      const own = await collect(client.history.list(top, asOf, { pageSize }));
      assert.deepEqual(
        own.map(lineOf),
        listed.filter(({ path }) => path.split("/").length === 2).map(lineOf),
        `step ${at}`,
      );
    }

    for (let round = 0; round < 5; round++) {
      const from = below(STEPS);
      const to = round === 0 ? STEPS - 1 : below(STEPS);
      const target = round === 0 ? undefined : past[to]?.time;
      const { entries, patch } = await diffOf(client, top, { base: past[from]?.time, target, patch: true });
      assert.deepEqual(
        entries.filter(({ kind, problem }) => kind === DiffKind.UNKNOWN || problem),
        [],
      );
      const patched = `${local}/patched-${round}`;
      await cp(`${local}/${from}`, patched, { recursive: true });
      // A checkout has no empty directories, and git puts no file in the place of a directory that holds one.
      execFileSync("find", [patched, "-mindepth", "1", "-type", "d", "-empty", "-delete"]);
      if (patch.length > 0) gitApply(patched, patch);
      assert.deepEqual(await asGitSees(patched), await asGitSees(`${local}/${to}`), `from step ${from} to ${to}`);
    }

    for (const pageSize of [3, 100]) {
      const logged = await collect(client.history.operations(top, { pageSize }));
      assert.deepEqual(
        logged.map(({ operationId }) => operationId),
        past.map(({ operation }) => operation).reverse(),
      );
    }

    const live = new Set(past.at(-1)?.files.map(({ path }) => path));
    const gone = new Set(past.flatMap(({ files }) => files.map(({ path }) => path)).filter((path) => !live.has(path)));
    const deleted = await collect(client.history.deleted(top, { recursive: true, pageSize: 2 }));
    assert.deepEqual(deleted.map(({ path }) => path).sort(), [...gone].sort());
  });
