import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { ulid } from "ulid";
import { Incarnation } from "../../../services/storage/protocol/incarnation.js";
import { thisHost } from "../../../services/volume/process.js";
import { Cluster } from "../../crash/cluster.js";
import { contentOf, nameIn } from "../../crash/content.js";
import { Cleanup, endWithParent } from "../../support/cleanup.js";
import { World } from "../../support/core.js";
import { pretendReboot } from "./copy.js";

const ROUNDS = 4;
const LOAD_SECONDS = 40;

/** Keeps all processors and the disk busy for a limited time. */
function loadMachine(cleanup: Cleanup, directory: string): void {
  const burn = "const until = Date.now() + 1000 * process.argv[1]; while (Date.now() < until);";
  const sync =
    "const fs = require('fs'); const until = Date.now() + 1000 * process.argv[1];" +
    "const fd = fs.openSync(process.argv[2], 'w'); const bytes = Buffer.alloc(1 << 20, 1);" +
    "while (Date.now() < until) { fs.writeSync(fd, bytes, 0, bytes.length, 0); fs.fsyncSync(fd); }";
  const programs = [burn, burn, burn, burn, sync, sync];
  for (const [at, program] of programs.entries()) {
    const child = spawn(process.execPath, ["-e", program, String(LOAD_SECONDS), path.join(directory, `load-${at}`)]);
    endWithParent(child);
    cleanup.defer(() => child.kill("SIGKILL"));
  }
}

test("I7: two replicas that start together after a power cut on a busy machine both begin to serve", {
  timeout: 240_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const cluster = await Cluster.start(cleanup, 1);
  await cluster.clients[0]?.write("a/b", contentOf("kept", 300));
  const load = `${cluster.volume}-load`;
  await mkdir(load);
  cleanup.defer(() => rm(load, { recursive: true, force: true }));
  loadMachine(cleanup, load);
  for (let round = 0; round < ROUNDS; round++) {
    await Promise.all(cluster.running.map(({ replica }) => replica.kill()));
    await pretendReboot(cluster.volume);
    // Fails when one of them exits before it is ready.
    await Promise.all([cluster.add(0), cluster.add(1)]);
    for (const client of cluster.clients) {
      const { bytes } = await client.read("a/b");
      assert.equal(nameIn(bytes), round === 0 ? "kept" : `kept-${round}`);
    }
    await Promise.all(cluster.clients.map((client, at) => client.write(`a/${at}`, contentOf(`${round}`, 300))));
    await cluster.clients[0]?.write("a/b", contentOf(`kept-${round + 1}`, 300));
  }
});

test("I7: a replay does not end a replica that is just starting, however far it has come", async (t) => {
  const world = await World.start(t);
  const before = await world.core();
  await before.write("file", "content");
  await before.announced();
  await pretendReboot(world.root);

  // Two starting replicas that have made only their first name. Version 0.1.0 made the staging directory first.
  const control = path.join(world.root, ".safefile");
  const silent = ulid();
  const early = ulid();
  await writeFile(path.join(control, "incarnations", silent), "");
  await mkdir(path.join(control, "staging", early));
  const replayer = await world.core();
  const host = thisHost(replayer.volume.bootId);
  const started = await Incarnation.begin(replayer.volume, host);
  assert(await replayer.replay.runIfNeeded());

  assert(await started.beat(), "one that had begun was declared dead");
  assert(await replayer.volume.stat(replayer.volume.control(`incarnations/${silent}`)), "one that makes its file");
  assert(await replayer.volume.stat(replayer.volume.control(`staging/${early}`)), "one that has only a directory");
});

test("an incarnation writes its identity before it makes any other name", async (t) => {
  const made: string[] = [];
  const world = await World.start(t);
  const name = (at: string): string => at.replace(/^.*?\/fd\/\d+\//, "").replace(/\/.*/, "");
  await world.core({
    tamper: {
      createWith: (real, ...values) => {
        made.push(name(values[0].at));
        return real.createWith(...values);
      },
      makeDirectory: (real, ...values) => {
        made.push(name(values[0].at));
        return real.makeDirectory(...values);
      },
    },
  });
  const own = made.filter((each) => ["incarnations", "staging", "journal"].includes(each));
  // The directories of a new volume come before these.
  assert.deepEqual(own.slice(-3), ["incarnations", "staging", "journal"]);
});

test("a process is proven alive while it runs, proven dead after it has ended, and neither while it is stopped", async (t) => {
  const cleanup = Cleanup.of(t);
  const host = thisHost("boot");
  const child: ChildProcess = spawn(process.execPath, ["-e", "setInterval(() => {}, 1000)"]);
  endWithParent(child);
  cleanup.defer(() => child.kill("SIGKILL"));
  await once(child, "spawn");
  const stat = () => readFileSync(`/proc/${child.pid}/stat`, "utf8");
  const startTicks = stat()
    .slice(stat().lastIndexOf(")") + 2)
    .split(" ")[19] as string;
  const other = { ...host.identity, pid: child.pid as number, startTicks };
  const said = (of = other) => [host.isProvenAlive(of), host.isProvenDead(of)];

  assert.deepEqual(said(), [true, false]);
  assert.deepEqual(said({ ...other, startTicks: "1" }), [false, true], "its number is another process's now");
  assert.deepEqual(said({ ...other, bootId: "other" }), [false, false]);
  assert.deepEqual(said({ ...other, pidNamespace: "other" }), [false, false]);
  child.kill("SIGSTOP");
  while (!/\) T /.test(stat())) await new Promise(setImmediate);
  assert.deepEqual(said(), [false, false]);
  child.kill("SIGKILL");
  await once(child, "exit");
  assert.deepEqual(said(), [false, true]);
});
