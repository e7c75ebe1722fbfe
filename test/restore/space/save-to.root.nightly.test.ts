/** With `--save-to`, a rescue loses no content, whatever the classifier answers and whatever disturbs it. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { hash, randomBytes } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import { RecoveryService } from "@safefile/client";
import { runHere } from "../../clients/in-process.js";
import { whyNoDisk } from "../../faults/disk.js";
import { SmallDisk } from "../../faults/small-disk.js";
import { all } from "../../support/all.js";
import { Cleanup, endWithParent } from "../../support/cleanup.js";
import { MAIN, NODE } from "../../support/cli.js";
import { giveToOrdinaryUser } from "../../support/ordinary-user.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { casesOf, seeds } from "../../support/seed.js";
import { connect } from "../../support/world.js";
import { digestOf, filesIn, Story } from "./story.js";

const MIB = 1024 * 1024;

/** One replica on a small disk, and a second disk to save to. */
async function siteOf(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const volume = SmallDisk.make(cleanup, "ext4", { sizeMiB: 128, mkfs: ["-b", "4096"] }).live;
  const spare = SmallDisk.make(cleanup, "ext4");
  const redis = [(await startRedis({ cleanup })).url];
  const start = async () => {
    const config = { heartbeatMs: 500, leaseMs: 3_000 };
    const replica = await startReplica({
      cleanup,
      volume,
      redis,
      config,
      main: "test/restore/space/random-verdicts.js",
    });
    return { replica, client: connect(cleanup, replica).client, env: { SAFEFILE_ADDRESS: replica.address } };
  };
  const site = {
    ...(await start()),
    volume,
    spare,
    restart: async (): Promise<void> => void Object.assign(site, await start()),
    async run(words: string, ...codes: number[]): Promise<string> {
      const { code, stdout, stderr } = await runHere(words.split(" "), site.env);
      assert((codes.length > 0 ? codes : [0]).includes(code), `${words}: ${code}\n${stdout.slice(-500)}${stderr}`);
      return stdout + stderr;
    },
    release: () => fs.rmSync(`${volume}/filler`, { force: true }),
    leave(freeMib: number): void {
      site.release();
      execFileSync("sync", ["-f", volume]);
      const { bavail, bsize } = fs.statfsSync(volume);
      const sizeBytes = Math.floor(bavail * bsize - freeMib * MIB);
      if (sizeBytes > 0) execFileSync("fallocate", ["-l", `${sizeBytes}`, `${volume}/filler`]);
    },
  };
  return site;
}

type Site = Awaited<ReturnType<typeof siteOf>>;

/** The digests of the live files, and of all revisions of these and of `paths`, as they read back. */
async function contentsOf({ client, volume }: Site, tree: string, paths: Set<string>): Promise<Set<string>> {
  const files = filesIn(`${volume}/${tree}`);
  const digests = new Set(files.map(digestOf));
  for (const file of files) paths.add(path.relative(volume, file));
  for (const each of paths) {
    const revisions = await all(client.revisions(each)).catch((error) => assert.equal(error.reason, "PATH_NOT_FOUND"));
    for (const { revision, sizeBytes } of revisions ?? [])
      if (sizeBytes > 0n)
        digests.add(hash("sha256", await (await client.downloadRevision(each, Number(revision))).bytes(8 * MIB)));
  }
  return digests;
}

interface Rescue {
  readonly site: Site;
  readonly top: string;
  /** The contents that must survive. */
  readonly contents: Set<string>;
  /** Runs the command, which stands still for `act` once it has saved its first content. */
  during(act: (kill: () => void) => unknown): Promise<{ code: number | null; said: string }>;
  readonly words: string;
}

const DISTURBANCES: Record<string, (rescue: Rescue) => Promise<unknown>> = {
  "the command is killed": ({ during }) => during((kill) => kill()),
  "the replica is killed": async ({ site, top, words }) => {
    const watchers = [..."abc"].map((folder) => fs.watch(`${top}/${folder}`, () => site.replica.kill()));
    await site.run(`${words} --no-watch`);
    await site.replica.exited;
    for (const each of watchers) each.close();
    site.release();
    await site.restart();
  },
  "the target is full": async ({ site, top, words, during }) => {
    const before = filesIn(top).map(digestOf);
    const { code, said } = await during(() => site.spare.fill("blocks"));
    assert.match(said, /ENOSPC.*Nothing was restored or dropped/);
    assert.match(await site.run(words, 1), /needs .* which has .* free.*Nothing was restored or dropped/s);
    assert.deepEqual([code, filesIn(top).map(digestOf)], [1, before]);
    site.spare.empty();
  },
  "other programs write": async ({ top, contents, during }) => {
    const { code, said } = await during(() => {
      for (const [at, file] of filesIn(top).entries()) {
        if (at % 6 === 0) fs.renameSync(file, `${file}.moved`);
        if (at % 6 !== 3) continue;
        contents.delete(digestOf(file));
        fs.writeFileSync(file, randomBytes(64), { flag: "r+" });
        contents.add(digestOf(file));
      }
    });
    // The changed files are not saved, so they may not be dropped. The rest may then free too little.
    const isRefused = code === 1 && /even after all that it may drop.*Nothing was changed/.test(said);
    assert(isRefused || code === 0 || code === 7, said);
  },
  "the volume fills up": async ({ site, during }) => {
    const { code, said } = await during(() => site.leave(FREE_MIB / 2));
    assert.equal(code, 0, said);
  },
};

const PAUSE = new URL("./pause-when-saved.js", import.meta.url).href;
const FREE_MIB = 4;
const KINDS = Object.entries(DISTURBANCES);

async function tell(site: Site, seed: number, disturb: (rescue: Rescue) => Promise<unknown>): Promise<void> {
  const tree = `share${seed}`;
  const [top, saveTo] = [`${site.volume}/${tree}`, `${site.spare.live}/${tree}`];
  site.release();
  const story = new Story(top, seed);
  const paths = new Set<string>();
  const notePaths = () => {
    giveToOrdinaryUser(top);
    for (const file of filesIn(top)) paths.add(path.relative(site.volume, file));
  };
  const state = () => filesIn(top).map((file) => [file, digestOf(file)]);
  const good = state();
  notePaths();
  await site.run(`snapshot create ${tree} ${tree}`);
  for (const isLast of [false, true])
    for (const _ of story.wave(isLast)) {
      while (story.random() < 0.7) story.work();
      notePaths();
      // On this small disk a capture may rightly stop for lack of space. The story goes on with what it has stored.
      if (story.random() < 0.5)
        await site.run(`capture ${tree}`, 0, 7).catch((error: Error) => {
          if (!error.message.includes("would leave too little free space for writers")) throw error;
        });
    }
  // More than fits, in so many files that the command is still copying when it is disturbed.
  let added = 0;
  const addFiles = (count: number): void => {
    site.release();
    for (const end = added + count; added < end; added++)
      fs.writeFileSync(`${top}/${story.pick([..."abc"])}/new${added}`, story.bytes(88_000));
    notePaths();
    site.leave(FREE_MIB);
  };
  // The restore gains the space of the captured files that it deletes, so the first files may still fit.
  const dryRun = `restore ${tree} --snapshot ${tree} --delete-extra --make-room --dry-run`;
  addFiles(32);
  // Further files change the plan, so the last dry run must see the very state of the rescue.
  for (let plansWithDrops = 0; plansWithDrops < 2; ) {
    addFiles(32);
    plansWithDrops = (await site.run(dryRun)).includes("gone for good") ? plansWithDrops + 1 : 0;
  }
  site.release();
  const contents = await contentsOf(site, tree, paths);
  const words = `restore ${tree} --snapshot ${tree} --delete-extra --make-room --save-to ${saveTo}`;
  const during: Rescue["during"] = async (act) => {
    const child = spawn(NODE, ["--import", PAUSE, MAIN, ...words.split(" "), "--json"], { env: site.env });
    endWithParent(child);
    const closed = once(child, "close");
    let [said, hasActed] = ["", false];
    child.stderr.on("data", (data) => (said += data));
    for await (const line of createInterface({ input: child.stdout })) {
      if (hasActed || JSON.parse(line).event !== "saved") continue;
      hasActed = true;
      await act(() => child.kill("SIGKILL"));
      // A second plan deletes the files that were renamed, and keeps them in the history of their new paths.
      for (const file of filesIn(top)) paths.add(path.relative(site.volume, file));
      child.stdin.destroy();
    }
    const [code] = await closed;
    assert(hasActed, said);
    return { code, said };
  };
  site.leave(FREE_MIB);
  await disturb({ site, top, contents, words, during });
  for (const { restoreId } of await all(site.client.restores({ activeOnly: true })))
    await site.run(`jobs watch ${restoreId}`);
  notePaths();
  site.leave(FREE_MIB);
  await site.run(words);
  assert.deepEqual(state(), good);
  const kept = await contentsOf(site, tree, paths);
  const saved = new Set(filesIn(saveTo).map(digestOf));
  const dropped = [...contents].filter((each) => !kept.has(each));
  assert(dropped.length > 0, "nothing was dropped");
  assert.deepEqual(
    dropped.filter((each) => !saved.has(each)),
    [],
    `contents are lost:\n${story.told.join("\n")}`,
  );
  assert.deepEqual(
    fs.readdirSync(saveTo).filter((name) => !/^(live(\.2)?|revision-\d+)$/.test(name)),
    [],
  );
}

test("I4: a rescue with --save-to", { skip: whyNoDisk("ext4"), timeout: 900_000 }, async (t) => {
  const site = await siteOf(t);
  const { volume, run } = site;

  await t.test("is offered first, replaces no copy, and follows no link", async () => {
    const [top, saveTo] = [`${volume}/odd`, `${site.spare.live}/odd`];
    const name = `${"n".repeat(250)}\n ü`;
    fs.mkdirSync(top);
    fs.writeFileSync(`${top}/${name}`, "good");
    giveToOrdinaryUser(top);
    await run("snapshot create odd odd");
    fs.mkdirSync(saveTo);
    fs.symlinkSync(volume, `${saveTo}/live`);
    const words = "restore odd --snapshot odd";
    const [first, second] = [randomBytes(5 * MIB), randomBytes(5 * MIB)];
    for (const bytes of [first, second, first]) {
      site.release();
      fs.writeFileSync(`${top}/${name}`, bytes);
      site.leave(FREE_MIB);
      assert.match(
        await run(words, 1),
        /--make-room --save-to DIRECTORY` keeps.*\n.*--make-room` drops the rest for good/,
      );
      const listed = await run(`${words} --make-room --dry-run`);
      assert.match(listed, /gone for good.*\nTheir order is a guess/);
      const [, apply] = /(apply-plan \w+ --save-to) DIRECTORY` .* needs up to 5/.exec(listed) ?? assert.fail(listed);
      assert.match(await run(`${apply} ${volume}/rescue`, 2), /lies in the volume/);
      assert.match(
        await run(`${apply} /dev/shm/${path.basename(site.spare.live)}/rescue`, 2),
        /lies in memory \(tmpfs\)/,
      );
      assert.match(await run(`${apply} ${saveTo}`), /1 content of other programs moved to/);
      assert.equal(fs.readFileSync(`${top}/${name}`, "utf8"), "good");
    }
    assert.deepEqual(fs.readdirSync(saveTo).sort(), ["live", "live.2", "live.3"]);
    assert(first.equals(fs.readFileSync(`${saveTo}/live.2/odd/${name}`)));
    assert(second.equals(fs.readFileSync(`${saveTo}/live.3/odd/${name}`)));
    fs.rmSync(saveTo, { recursive: true });
  });

  await t.test("saves a sparse file that is longer than the target, and tells where all contents are", async () => {
    const [top, saveTo] = [`${volume}/holes`, `${site.spare.live}/holes`];
    site.release();
    fs.mkdirSync(top);
    fs.writeFileSync(`${top}/image`, "good");
    giveToOrdinaryUser(top);
    await run("snapshot create holes holes");
    const { bavail, bsize } = fs.statfsSync(site.spare.live);
    fs.writeFileSync(`${top}/image`, randomBytes(5 * MIB));
    fs.truncateSync(`${top}/image`, bavail * bsize + MIB);
    const digest = digestOf(`${top}/image`);
    site.leave(FREE_MIB);
    const said = await run(`restore holes --snapshot holes --make-room --save-to ${saveTo}`);
    assert.equal(digestOf(`${saveTo}/live/holes/image`), digest);
    const [, job] = /undo PATH --restore (\w+)/.exec(said) ?? assert.fail(said);
    assert.match(await run(`jobs watch ${job}`), /1 content of other programs dropped from the volume .*--save-to/);
    fs.rmSync(saveTo, { recursive: true });
  });

  await t.test("takes unsaved paths only with a plan that makes room", async () => {
    const point = { case: "planId", value: "0".repeat(26) } as const;
    for (const [request, message] of [
      [{ point, unsavedPaths: ["a"] }, /only with make_room/],
      [{ path: "a", makeRoom: true, unsavedPaths: ["a"] }, /only with plan_id/],
      [{ point, makeRoom: true, unsavedPaths: Array<string>(1_001).fill("a") }, /more than 1000/],
    ] satisfies [object, RegExp][])
      await assert.rejects(site.client.call(RecoveryService.method.startRestore, request), { message });
  });

  for (const seed of casesOf(seeds(KINDS.length), KINDS.length)) {
    const [what, disturb] = KINDS[seed % KINDS.length]!;
    await t.test(`loses nothing in story ${seed}, where ${what}`, () => tell(site, seed, disturb));
  }
  site.release();
  await run("verify");
});
