import assert from "node:assert/strict";
import { once } from "node:events";
import { stat } from "node:fs/promises";
import { Worker } from "node:worker_threads";
import { CaptureState } from "@safefile/client";
import type { Chapter } from "../step-context.js";

/** Appends to a log and writes into a database, for two minutes at most. */
const WRITING = `
const fs = require("node:fs"), { workerData: top, parentPort } = require("node:worker_threads");
const [log, db] = [fs.openSync(top + "/log", "a"), fs.openSync(top + "/db", "r+")];
for (let n = 0; n < 120000; n++) {
  fs.writeSync(log, "line\\n");
  fs.writeSync(db, String(n), 0);
  if (n === 0) parentPort.postMessage("begun");
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
}`;

export const captures: Chapter = {
  "a capture protects what other programs have written": async ({ run, outside, shows }) => {
    const tree = await outside("team", "cp -a $SAMPLES/large/. .");
    await run("status team --check", { code: 8 });
    const { captureId } = (await run("capture team --no-watch --json")).last;
    await run(`jobs watch ${captureId}`);
    assert.equal((await run(`jobs list ${captureId} --json`)).json.entriesNew, Object.keys(tree).length);
    await run("status team --check");
    await shows("team", tree);

    await outside("team", "echo more >> index.html; rm run.sh; echo new > new.txt");
    const { lines } = await run("status team --json");
    assert.deepEqual(lines.flatMap(({ state, path }) => (path ? `${state} ${path}` : [])).sort(), [
      "changed team/index.html",
      "deleted team/run.sh",
      "unprotected team/new.txt",
    ]);
    const { entriesNew, entriesChanged, entriesDeleted } = (await run("capture team --json")).last;
    assert.deepEqual([entriesNew, entriesChanged, entriesDeleted], [1, 1, 1]);
    await run("restore team/run.sh");
    await run("rollback team/index.html 1");
    await run("rm team/new.txt");
    await shows("team", tree);
  },

  "a large file that is changed and renamed borrows from its first revision": async ({
    run,
    outside,
    shows,
    onMounts,
  }) => {
    await outside("images", "head -c 17000000 /dev/urandom > disk");
    await run("capture images");
    const tree = await outside("images", "printf changed | dd of=disk bs=1 seek=9000000 conv=notrunc; mv disk moved");
    await run("capture images");
    assert((await run("du images/moved --json")).last.storedBytes < 100_000);
    await outside("images", "rm moved");
    // GlusterFS still answers a stat of the name for a second after its listings have lost it.
    await onMounts("images", (top) => assert.rejects(stat(`${top}/moved`), { code: "ENOENT" }));
    await run("restore images/moved");
    await shows("images", tree);
  },

  "hard links and the times of directories come back": async ({ run, outside, shell, onMounts, local }) => {
    await outside("films", "mkdir sub; echo film > a; ln a sub/b; touch -d @1600000000 a sub");
    await run("snapshot create films linked");
    await outside("films", "rm -r sub; echo encrypted > a");
    await run("restore films --tree --snapshot linked --keep-times");
    const judge = async (top: string): Promise<void> => {
      const [a, b, sub] = await Promise.all(
        ["a", "sub/b", "sub"].map((name) => stat(`${top}/${name}`, { bigint: true })),
      );
      assert.deepEqual([a?.ino, a?.size, sub?.mtimeMs], [b?.ino, 5n, 1_600_000_000_000n]);
    };
    await onMounts("films", judge);
    await run("get -r films got --keep-times --snapshot linked");
    await judge(`${local}/got`);
    await run("export films -o film.tar");
    await shell("tar xf film.tar");
    await judge(`${local}/films`);
  },

  "a growing log and a busy database are captured": async ({ run, outside, stage }) => {
    await outside("being-written", "seq 100000 > log; head -c 8000000 /dev/zero > db");
    const workerData = `${stage.root(0)}/being-written`;
    const writer = new Worker(WRITING, { eval: true, workerData });
    try {
      await once(writer, "message");
      const { entriesFailed, unsteadyPaths } = (await run("capture being-written --json", { host: 0 })).last;
      assert.equal(entriesFailed, 0);
      // A writer that has to wait for a processor or for its server leaves the file at rest for a whole read.
      const [newest] = (await run("log being-written/db --json")).lines;
      assert.deepEqual(unsteadyPaths, newest?.unsteady ? ["being-written/db"] : []);
    } finally {
      await writer.terminate();
    }
    assert.match((await run("cat being-written/log --revision 1")).stdout, /\n100000\n(line\n)*$/);
  },

  "a capture is a whole state, an undo takes it back, and a purge drops a mistake": async ({
    run,
    admin,
    outside,
    shows,
  }) => {
    const tree = await outside("shelf", "mkdir d; echo good > a; echo good > d/b");
    await run("capture shelf");
    const good = (await run("log shelf -n 1 --operations --json")).last.operationId;
    const damage = "echo bad > a; mv d d.scrambled";
    await outside("shelf", damage);
    await run("capture shelf");
    const { operationId, capturedBy } = (await run("log shelf -n 1 --operations --json")).last;
    assert.equal(capturedBy, "token:alice");
    await run(`undo --operation ${operationId}`);
    await shows("shelf", tree);
    await outside("shelf", damage);
    await run(`restore shelf --tree --as-of-operation ${good} --delete-extra`);
    await shows("shelf", tree);
    const cached = await outside("scrap", "echo 'captured by mistake' > blob");
    await run("capture scrap");
    await admin("purge -r scrap --keep-live --yes");
    await run("status scrap --check", { code: 8 });
    await shows("scrap", cached);
  },

  "a schedule captures by itself": async ({ run, admin, outside, client, until }) => {
    await outside("drop", "echo dropped > file; mkdir in; touch in/a.tmp");
    await admin("capture drop --every 1h --keep-daily 7 --exclude-from -", { stdin: "*.tmp\n" });
    const { captures } = await client();
    const state = async () => (await captures.schedules())[0]?.lastCapture?.progress?.state;
    await until("the first capture has succeeded", async () => (await state()) === CaptureState.SUCCEEDED);
    assert.equal((await run("schedules --json")).last.path, "drop");
    assert.equal((await run("cat drop/file --revision 1")).stdout, "dropped\n");
    const { name, role } = (await run("snapshot list drop --json")).last;
    assert.equal(role, "restore_point");
    await run("status drop --check");
    await admin(`snapshot delete ${name}`);
    await admin("unschedule drop");
    assert.deepEqual(await captures.schedules(), []);
  },

  "an alarm names the way back": async ({ run, admin, outside, shows }) => {
    const tree = await outside("share", "mkdir a; for n in 1 2 3; do echo $n > a/$n; done");
    await run("capture share/a");
    await outside("share", "mv a b");
    await run("capture share/a");
    const { lines } = await run("incidents --unresolved --json");
    const { incidentId, alarm } = lines.find(({ kind, path }) => kind === "alarm" && path === "share/a") as {
      incidentId: string;
      alarm: { command: string };
    };
    const { stdout } = await run("status share/a");
    assert.match(
      stdout,
      /^last capture(.*\n(?= ))* +(share\/a: )?(just now|\d+ \w+ ago).*\n(.*\n)+ALARM .*\n.*safefile restore share\/a /m,
    );
    await run("status share/a --check-safe", { code: 8 });
    await run(alarm.command.replace(/^safefile /, ""));
    await run("rm -r share/b");
    await shows("share", tree);
    await admin(`close-incident ${incidentId}`);
  },

  "a capture is cancelled, and the next one does the rest": async ({ run, outside, client }) => {
    await outside("spool", "echo waiting > file");
    // The lock holds the capture up for three seconds. On a slow machine it has left the file out by then.
    const { lockId } = (await run("lock spool/file --ttl 600 --json")).json;
    const { captureId } = await (await client()).captures.start("spool");
    await run(`jobs cancel ${captureId}`);
    await run(`unlock ${lockId}`);
    await run("capture spool");
    assert.deepEqual(
      (await run("jobs list --active --json")).lines.filter(({ kind }) => kind === "capture"),
      [],
    );
    assert.equal((await run("cat spool/file --revision 1")).stdout, "waiting\n");
  },
};
