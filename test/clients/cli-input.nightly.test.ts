import assert from "node:assert/strict";
import { hash } from "node:crypto";
import fs from "node:fs";
import { dirname } from "node:path";
import { after, test } from "node:test";
import { CaptureState, sync } from "@safefile/client";
import { until } from "../../services/model/async/waiting.js";
import { libc } from "../../services/volume/native.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";
import { collect } from "./fake-server.js";
import { runHere } from "./in-process.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);
const dir = await tempDir(cleanup);

async function ends(code: number, line: string, env = {}): Promise<string> {
  const run = await runHere(line.split(" "), { SAFEFILE_ADDRESS: replica.address, ...env });
  assert.equal(run.code, code, `${line}: ${run.stdout}${run.stderr}`);
  return run.stdout + run.stderr;
}

function write(file: string, text = "text"): string {
  fs.mkdirSync(dirname(file), { recursive: true });
  fs.writeFileSync(file, text);
  return file;
}
const filesIn = (tree: string) => fs.globSync("**/*.*", { cwd: `${volume}/${tree}` }).sort();

const fcntl = libc.func("int fcntl(int fd, int command, int argument)");
const F_SETLEASE = 1024;
const F_GETLEASE = 1025;
const F_WRLCK = 1;
process.on("SIGIO", () => undefined);

test("a file under a kernel lease is waited for, with the writes that its holder has cached", async () => {
  const underLease = async (file: string, line: string) => {
    const fd = fs.openSync(write(file), "r+");
    assert.equal(fcntl(fd, F_SETLEASE, F_WRLCK), 0);
    const giveUp = async () => {
      await until({ msMax: 20_000, pauseMs: 200 }, () => fcntl(fd, F_GETLEASE, 0) !== F_WRLCK);
      fs.writeSync(fd, "flushed");
      fs.closeSync(fd);
    };
    return (await Promise.all([ends(0, line), giveUp()]))[0];
  };
  await underLease(`${volume}/share/a`, "snapshot create share leased");
  assert.equal(await ends(0, "cat share/a --snapshot leased"), "flushed");
  assert.equal(await underLease(`${volume}/share/b`, "cat share/b"), "flushed");
  await underLease(`${volume}/share/c`, "rm share/c");
  assert.equal(await ends(0, "cat share/c --revision 1"), "flushed");
  await underLease(`${volume}/share/d`, "cp share/d copy");
  await underLease(`${dir}/local/e`, `sync ${dir}/local synced`);
  for (const path of ["copy", "synced/e"]) assert.equal(await ends(0, `cat ${path}`), "flushed");
});

// The kernel would end each of these waits after 45 s.
test("a cancellation ends the wait for a kernel lease", { timeout: 40_000 }, async (t) => {
  /** Takes a lease at once, and resolves when another open has asked for it. */
  const asked = (file: string) => {
    const fd = fs.openSync(write(file), "r+");
    t.after(() => fs.closeSync(fd));
    assert.equal(fcntl(fd, F_SETLEASE, F_WRLCK), 0);
    return until({ pauseMs: 20, signal: t.signal }, () => fcntl(fd, F_GETLEASE, 0) !== F_WRLCK);
  };
  const cancelled = async (file: string, call: (signal: AbortSignal) => Promise<unknown>) => {
    const stop = new AbortController();
    await Promise.all([asked(file).then(() => stop.abort()), assert.rejects(call(stop.signal))]);
  };
  const [, { captureId }] = await Promise.all([asked(`${volume}/held/a`), client.captures.start("held")]);
  await client.captures.cancel(captureId);
  const last = (await collect(client.captures.watch(captureId))).at(-1);
  assert.equal(last?.progress?.state, CaptureState.CANCELLED);

  await cancelled(`${volume}/held/b`, (signal) => client.write("held/b", "first", { signal }));
  await ends(0, "lock held/b --wait 20 --run true");
  await cancelled(`${dir}/held/c`, (signal) => sync(client, `${dir}/held`, "held", { signal }));
});

test("each call tells a program of foreign excludes, and a restore spares what they were meant for", async () => {
  await client.write("app/index.html", "");
  const exclude = [`${volume}/app/uploads`, "gitignore://*.{log,tmp}\n- cache\nplain"];
  const exported = await client.exportTree("app", { exclude });
  exported.cancel();
  const status = (await collect(client.captures.status("app", { exclude }))).at(-1)?.event;
  const reported = [
    exported.excludeWarnings,
    status?.case === "summary" ? status.value.excludeWarnings : [],
    (await client.captures.run("app", { exclude })).excludeWarnings,
    (await client.snapshots.create("app", "app", { exclude })).warnings,
  ];
  const kept = ["a.log", "cache/b.bin", "uploads/c.jpg"];
  for (const name of [...kept, "extra.txt"]) write(`${volume}/app/${name}`);
  const started = await client.startRestore("app", {
    asOf: { snapshot: "app" },
    tree: true,
    deleteExtra: true,
    exclude,
  });
  await assert.rejects(client.waitForRestore(started.restoreId));
  assert.deepEqual(filesIn("app"), [...kept, "index.html"].sort());
  reported.push(
    started.restore!.warnings,
    (await client.captures.schedule("app", 3_600_000, { exclude })).excludeWarnings,
  );
  for (const warnings of reported) assert.match(warnings.join("\n"), /^.*write \/uploads.\n.*braces.*\n.*rsync.*$/);
  assert.match((await client.captures.checkExcludes("", exclude)).join(), /braces.*write "\/app\/uploads"/);
});

test("a restore and an undo do not delete what an exclude was meant to spare", async () => {
  await client.write("site/index.html", "");
  await ends(0, "snapshot create site one");
  for (const name of ["d/x.log", "uploads/a.jpg", "extra.txt"]) write(`${volume}/site/${name}`);
  const restore = "restore site --snapshot one --delete-extra";
  for (const flag of [
    `--exclude ${volume}/site/uploads`,
    `--exclude-from ${write(`${dir}/here`, `${volume}/site/uploads`)}`,
  ])
    assert.match(await ends(2, `${restore} ${flag}`), /write \/uploads\. Nothing was done/);
  const far = write(`${dir}/far.gitignore`, "/on/another/host/site/uploads");
  assert.match(await ends(7, `${restore} --exclude *.log --exclude-from ${far}`), /exclude seems meant for it/);
  assert.deepEqual(filesIn("site"), ["d/x.log", "index.html", "uploads/a.jpg"]);
  await ends(0, `${restore} --exclude /*.log`);
  assert.deepEqual(filesIn("site"), ["index.html"]);

  for (const name of ["d/x.log", "extra.txt"]) await client.write(`site/${name}`, "", { labels: { by: "job" } });
  await ends(0, "undo site --label by=job --exclude *.log");
  assert.deepEqual(filesIn("site"), ["d/x.log", "index.html"]);
});

test("a long .gitignore serves a snapshot, a restore and a schedule with many restore points", async () => {
  // These 650 KB compress to 300 KB, and all snapshots together have 512 KiB for their other fields.
  const digests = Array.from({ length: 16_000 }, (_, at) => hash("sha1", String(at)));
  const lines = [...digests, `/${"**/".repeat(500)}part-1999.*`].join("\n");
  const flag = `--exclude-from ${write(`${dir}/.gitignore`, lines)}`;
  const kept = ["a.txt", "translations/english/part-1999.ini"];
  for (const name of kept) write(`${volume}/long/${name}`);
  await ends(0, `snapshot create long long ${flag}`);
  assert.deepEqual((await client.snapshots.get("long")).exclude, [`gitignore://${lines}`]);
  assert.doesNotMatch(await ends(0, "ls -r long --snapshot long"), /1999/);
  await ends(0, "restore long --snapshot long --delete-extra");
  assert.deepEqual(filesIn("long"), kept);
  for (let at = 0; at < 3; at++)
    await client.snapshots.create("long", `long${at}`, { exclude: [`gitignore://${lines}`] });
  const manifests = fs.globSync(`${volume}/.safefile/history/**/{manifest*,manifest*/*}`);
  const largest = Math.max(...manifests.map((file) => fs.statSync(file, { throwIfNoEntry: false })?.size ?? 0));
  assert(largest > 300_000 && largest < 600_000, `a manifest of ${largest} bytes does not have the list once`);
  assert((await ends(0, "--json snapshot list long")).length < 10_000);
  await ends(0, `capture long --every 1h --keep-last 50 ${flag}`);
  await assert.rejects(client.captures.checkExcludes("long", ["deflated://damaged"]), { reason: "ARGUMENT_INVALID" });
});

test("a path of the host outside the volume does not become one inside it", async () => {
  await client.write("docs/a", "");
  const steps = write(`${dir}/tx.json`, JSON.stringify([{ action: "write", path: `${dir}/c`, text: "" }]));
  for (const line of [
    `restore docs/a --revision 1 --to ${dir}/a`,
    `cp docs/a ${dir}/b`,
    `tx ${steps}`,
    "cp docs/a ~/a",
  ])
    assert.match(await ends(2, line), /lies outside the volume.*\n.*For that path in the volume, write/);
  assert.doesNotMatch(await ends(0, "cp docs/a /only-in-the-volume/a"), /host/);
});

test("a no-break space in the file of profiles is named", async () => {
  write(`${dir}/safefile/config.yaml`, "profile:\u00a0main\nprofiles:\n  main: {}\n");
  assert.match(await ends(2, "ls --profile main", { XDG_CONFIG_HOME: dir }), /line 1 has a no-break space/);
});

test("doctor fails where a replica would not open the store", async () => {
  write(`${dir}/blocked/.safefile`);
  assert.match(await ends(1, `doctor ${dir}/blocked`), /FAIL +replica-start/);
});
