/** Real programs of one user beside restores, undos and imports, with a replica that gets a kernel lease or none. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { type TestContext, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, safefile, tempDir } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { IS_ROOT, ORDINARY_USER } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { textsAt } from "./programs.js";
import { INSERT, SCHEMA, Sqlite } from "./sqlite.js";

const skip = (!IS_ROOT && "needs root") || Sqlite.whyNot;
const USER = 61_002;
const GROUP = ORDINARY_USER.gid;
/** The programs share all their files, so that a replica of any user may restore them. */
const AS_USER = [
  ...["setpriv", `--reuid=${USER}`, `--regid=${GROUP}`, "--clear-groups", "env", "HOME=/nonexistent"],
  ...["sh", "-c", 'umask 0; exec "$@"', "-"],
];
const ROUNDS = 4;

const REPLICAS = {
  root: { uid: 0 },
  "root without CAP_LEASE": { uid: 0, under: ["setpriv", "--bounding-set", "-lease"] },
  "another user": { uid: ORDINARY_USER.uid },
};

async function start(t: TestContext, replica: keyof typeof REPLICAS) {
  const cleanup = Cleanup.of(t);
  const volume = await tempVolume(cleanup);
  const app = `${volume}/app`;
  fs.chownSync(volume, REPLICAS[replica].uid, REPLICAS[replica].uid);
  fs.chmodSync(volume, 0o755);
  fs.mkdirSync(app);
  fs.chownSync(app, USER, GROUP);
  fs.chmodSync(app, 0o777);
  const redis = [(await startRedis({ cleanup })).url];
  const started = await startReplica({ cleanup, volume, redis, ...REPLICAS[replica] });
  const options = { address: started.address };
  const archive = `${await tempDir(cleanup)}/monday.tar`;
  const words = (script: string) => [...AS_USER.slice(1), "bash", "-c", script];
  return {
    ...{ cleanup, volume, app, options, client: connect(cleanup, started).client },
    shell: (script: string) => String(execFileSync(AS_USER[0]!, words(script), { cwd: app, stdio: "pipe" })),
    /** Runs a script until `end` closes its input. */
    async begin(script: string) {
      const child = spawn(AS_USER[0]!, words(script), { cwd: app, stdio: ["pipe", "pipe", "ignore"] });
      const exited = once(child, "exit");
      cleanup.defer(() => void child.kill());
      await once(child.stdout, "data");
      return { input: child.stdin, end: () => Promise.all([child.stdin.end(), exited]) };
    },
    async takeMonday() {
      await exitsWith(0, "snapshot create app monday", options);
      await exitsWith(0, `export app --output ${archive}`, options);
    },
    restore: ["restore", "app", "--snapshot", "monday"],
    importing: ["import", archive, "app", "--strip-components", "1"],
    undoOf: (said: string) => ["undo", "--restore", /undo --restore (\w+)/.exec(said)?.[1] ?? "none"],
  };
}

/** Repeats `step` until its input is closed. */
const looping = (step: string): string => `n=0; echo begun; until read -t 0; do n=$((n + 1)); ${step}; done`;

for (const replica of Object.keys(REPLICAS) as (keyof typeof REPLICAS)[]) {
  test(`I4: a replica that is ${replica} leaves open databases and logs, and names them`, { skip }, async (t) => {
    const { cleanup, app, options, shell, begin, takeMonday, restore, importing, undoOf } = await start(t, replica);
    const work = (first = "") =>
      shell(`sqlite3 wal.db "${first && "pragma journal_mode=wal;"} ${first} ${INSERT}"
        sqlite3 journal.db "${first} ${INSERT}"; for each in app.log closed {1..100}; do echo line >>$each; done`);
    work(SCHEMA);
    // SQLite creates a database with the mode 0644.
    shell("chmod 666 *.db");
    await takeMonday();
    work();
    const undo = undoOf((await exitsWith(0, restore, options)).stderr);

    const wal = await Sqlite.open(cleanup, `${app}/wal.db`, "wal", AS_USER);
    const journal = await Sqlite.open(cleanup, `${app}/journal.db`, "delete", AS_USER);
    // Without a lease, only a lock shows a program. SQLite with a rollback journal holds one during a transaction.
    const hasLease = replica === "root";
    const logger = await begin(`exec 7>>app.log; ${hasLease ? "" : "flock 7;"} echo open; exec cat >&7`);
    let log = "line\n";
    for (const job of [undo, restore, importing]) {
      if (!hasLease) await journal.run("begin immediate;");
      const { stdout, stderr } = await exitsWith(7, job, options);
      for (const name of ["wal.db", "journal.db", "app.log"])
        assert.match(stdout + stderr, new RegExp(`A program (has|holds a lock on) app/${name}`));
      assert.equal(fs.readFileSync(`${app}/closed`, "utf8"), job === undo ? "line\nline\n" : "line\n", job[0]);
      if (!hasLease) await journal.run("commit;");
      for (const each of [wal, journal]) await each.insert();
      logger.input.write(`after ${job[0]}\n`);
      log += `after ${job[0]}\n`;
      await eventually(() => assert.equal(fs.readFileSync(`${app}/app.log`, "utf8"), log));
      // A replica that is not root owns the files that it has restored, and would get a lease on them.
      execFileSync("chown", ["-R", `${USER}:${GROUP}`, app]);
    }
    await exitsWith(4, "rollback app/app.log 1", options);
    await logger.end();
    for (const each of [wal, journal]) assert.deepEqual(await each.end(), { integrity: "ok", inserts: 4 });
    await exitsWith(0, restore, options);
  });

  test(`I4: a replica that is ${replica} restores beside git, an editor and runs of sqlite3`, { skip }, async (t) => {
    const { volume, app, options, client, shell, begin, takeMonday, restore, importing, undoOf } = await start(
      t,
      replica,
    );
    const git = "git -c safe.directory='*' -c user.name=a -c user.email=a@example.com -c gc.auto=0";
    shell(`${git} init -q --template= . && echo 0 >work && ${git} add work && ${git} commit -qm 0; echo first >notes
      sqlite3 wal.db "pragma journal_mode=wal; ${SCHEMA}"; sqlite3 journal.db "${SCHEMA}"; chmod 666 *.db`);
    await takeMonday();
    const programs = [
      await begin(looping(`echo $n >work; ${git} commit -qam $n; sleep 0.05`)),
      await begin(looping(`for each in wal journal; do sqlite3 $each.db "${INSERT}"; done; sleep 0.05`)),
      // The editor keeps its earlier lines, so only the service can lose one.
      await begin(
        `${looping('{ cat notes; echo "save $n"; } >.draft; mv -f .draft notes; sleep 0.02')}; echo $n >saves`,
      ),
    ];
    let said = "";
    const run = async (job: string[]): Promise<string> => {
      const { code, stdout, stderr } = await safefile(job, options);
      assert.ok(code === 0 || code === 7, `${job[0]}: ${stdout}${stderr}`);
      if (code === 7) said += stderr;
      return stderr;
    };
    for (let round = 0; round < ROUNDS; round++) {
      const undo = undoOf(await run(restore));
      if (!undo.includes("none")) await run(undo);
      await run(importing);
    }
    for (const program of programs) await program.end();

    shell(`${git} fsck`);
    for (const name of ["wal.db", "journal.db"]) {
      const integrity = shell(`sqlite3 ${name} "pragma integrity_check" 2>&1 || true`);
      assert.ok(integrity === "ok\n" || said.includes(`app/${name}`), `${name}: ${integrity}`);
    }
    const texts = [...textsAt(`${app}/notes`), ...textsAt(`${volume}/.safefile/found`)];
    for await (const { revision, sizeBytes } of client.revisions("app/notes"))
      if (sizeBytes > 0) texts.push(String(Buffer.from((await client.readRevision("app/notes", revision)).bytes)));
    const kept = new Set(texts.join("").match(/save \d+\n/g));
    const saves = Array.from({ length: Number(shell("cat saves")) }, (_, at) => at + 1);
    const isLost = (save: number): boolean => save > 0 && !kept.has(`save ${save}\n`);
    // A lost save takes the lines before it along. One may fall between the last look and the rename.
    assert.ok(saves.length > ROUNDS && saves.filter((save) => isLost(save) && !isLost(save - 1)).length <= 1);
  });
}
