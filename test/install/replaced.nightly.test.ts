import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { Threads } from "../../services/model/async/threads.js";
import { EXIT_OTHER_BUILD } from "../../services/model/build.js";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { ROOT, shell } from "./machine.js";

const REFUSAL = /replaced by another version.*Restart the replica/;
const bundled = (file: string): string => path.join(ROOT, "dist/bundle", file);

test("each worker refuses a parent that names no build, or another one", { timeout: 30_000 }, async (t) => {
  for (const file of ["volume/thread/kernel.js", "read/diff/worker.js"]) {
    const worker = new Worker(bundled(file), { execArgv: [] });
    worker.postMessage([]);
    await assert.rejects(once(worker, "message"), REFUSAL, file);
  }
  // The modules that this test runs are another build than their bundle.
  for (const folder of ["volume/scan", "volume/fill", "history/packs"]) {
    const threads = new Threads({ filename: bundled(`${folder}/worker.js`) });
    t.after(() => threads.end());
    await assert.rejects(threads.run({}), REFUSAL, folder);
  }
  const [code] = await once(fork(bundled("write/content-rules/parser/main.js"), { execArgv: [] }), "exit");
  assert.equal(code, EXIT_OTHER_BUILD);
});

test("a replica whose files were replaced says so, and takes no snapshot", { timeout: 60_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [cwd, volume, redis] = await Promise.all([tempVolume(cleanup), tempVolume(cleanup), startRedis({ cleanup })]);
  const copy =
    'mkdir dist; cp -r "$1/dist/bundle" dist; ln -s "$1"/dist/services dist; ln -s "$1"/{node_modules,package.json,clients} .; chmod 755 .';
  await shell(copy, { cwd }, ROOT);
  const main = path.relative(path.join(ROOT, "dist"), path.join(cwd, "dist/bundle/main.js"));
  const replica = await startReplica({ cleanup, volume, redis: [redis.url], main });
  await shell("sed -i '/^var BUILD = /s/+/+another/' dist/bundle/*.js", { cwd });
  await writeFile(path.join(volume, "outside"), "x");
  const { code, stderr } = await safefile(["snapshot", "create", "/", "one"], { address: replica.address });
  assert.notEqual(code, 0);
  assert.match(stderr, REFUSAL);
  await connect(cleanup, replica).client.write("small", "x");
});
