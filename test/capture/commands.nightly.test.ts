/** One story on one replica: a tree that exists already is found unprotected, captured, changed, and kept captured. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import path from "node:path";
import { after, before, test } from "node:test";
import { CaptureState, IncidentKind, isReason, type SafefileClient } from "@safefile/client";
import { allowedForOwner } from "../../services/model/attributes/file-metadata.js";
import { collect } from "../clients/fake-server.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, outputOf } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { type Replica, startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";

const cleanup = Cleanup.of({ after });
let volume: string;
let replica: Replica;
let client: SafefileClient;

const shell = (script: string) => execFileSync("bash", ["-ec", script], { cwd: volume });
const run = (code: number, ...args: string[]) => outputOf(code, args, { address: replica.address });
const hasRevisions = async (name: string) => !(await client.revisions(name).next()).done;

before(async () => {
  volume = await tempVolume(cleanup);
  shell(`mkdir -p www/img docs tmp; echo one > www/index.html; echo png > www/img/a.png; echo png2 > www/img/b.png
    echo text > docs/a.txt; echo more > docs/b.txt; ln -s a.txt docs/link; echo scratch > tmp/x; mkfifo www/pipe`);
  const redis = await startRedis({ cleanup });
  replica = await startReplica({ cleanup, volume, redis: [redis.url], config: { heartbeatMs: 200 } });
  ({ client } = connect(cleanup, replica));
});

test("the first start, status, log and a dry run say that nothing is protected, and capture nothing", async () => {
  await until(() => replica.logs().includes("are not protected yet. Run `safefile capture`"));
  const status = await run(8, "status", "--check");
  assert.match(status, /^unprotected {2}www\/ {2}\(with 4 entries, 13 B\)$/m);
  assert.match(status, /^skipped +www\/pipe is a special file/m);
  assert.match(
    status,
    /^the volume: 11 unprotected, 0 changed, 0 deleted; 11 entries examined\n`safefile capture \.` stores/m,
  );
  assert.match(await run(0, "log", "docs/a.txt"), /has no history.*safefile capture docs\/a\.txt/);
  await assert.rejects(client.rollback("docs/a.txt", 1), /safefile capture/);
  await assert.rejects(client.revisions("gone").next(), /no history either.*safefile capture/);
  await assert.rejects(client.startRestore("gone", { asOf: new Date() }), /no history either.*safefile capture/);
  const dry = await run(0, "capture", "--dry-run", "--exclude", "tmp");
  assert.match(dry, /would capture the volume: 9 unprotected.*\nthat takes up to .* of space; a capture may use .*\n$/);
  assert.equal(await hasRevisions("docs/a.txt"), false);
  assert.deepEqual(await collect(client.captures.list()), []);
  for (const command of ["status", "capture"]) assert.match(await run(3, command, "mistyped"), /mistyped/);
  await assert.rejects(client.captures.start("docs/link/below"), (error) => isReason(error, "PATH_INVALID"));
});

test("a capture says how much room it may need, protects all but a pipe, and is not repeated by its id", async () => {
  const args = ["capture", "--exclude", "tmp", "--request-id", "first", "--label", "by=test"];
  const reported = await run(0, ...args);
  assert.match(
    reported,
    /^at most \d+ entries to capture, in up to .* of space; a capture may use .*\nskipped +www\/pipe /,
  );
  assert.match(reported, /^captured the volume: 9 new, 0 changed, 0 deleted, 1 skipped; 10 entries examined$/m);
  assert.match(await run(0, "status", "--check", "--exclude", "tmp"), /the volume is protected: 9 entries/);
  assert.equal(await hasRevisions("tmp/x"), false);
  assert.deepEqual((await client.revisions("docs/a.txt").next()).value?.labels, { by: "test" });

  shell("echo later > docs/late.txt");
  assert.equal(await run(0, ...args), reported);
  assert.equal(await hasRevisions("docs/late.txt"), false);
  await assert.rejects(client.captures.start("docs", { requestId: "first" }), (error) =>
    isReason(error, "REQUEST_ID_REUSED"),
  );
  const [only, ...others] = jsonLines(await run(0, "jobs", "--json"));
  assert.deepEqual([only?.state, only?.entriesNew, others], ["succeeded", 9, []]);
  const id = String(only?.captureId);
  assert.equal(await run(0, "jobs", "watch", id), reported);
  assert.match(await run(0, "jobs", "cancel", id), /succeeded/);
  assert.equal((await client.captures.get(id)).problems[0]?.path, "www/pipe");
  await assert.rejects(client.captures.get("none"), (error) => isReason(error, "RECOVERY_CAPTURE"));
  assert.deepEqual(await collect(client.incidents()), []);
});

test("status lists what other programs did since, and the captured files come back", async () => {
  shell("rm -r www/img; echo ruined > docs/a.txt; chmod 600 docs/b.txt; ln -sf b.txt docs/link");
  const listed = async (...flags: string[]) =>
    jsonLines(await run(0, "status", "--json", "--exclude", "tmp", ...flags))
      .flatMap(({ event, state, path, entriesBelow }) => (event === "entry" ? `${path} ${state} ${entriesBelow}` : []))
      .sort();
  const ofDocs = ["docs/a.txt changed 0", "docs/b.txt changed 0", "docs/late.txt unprotected 0", "docs/link changed 0"];
  assert.deepEqual(await listed(), [...ofDocs, "www/img deleted 2"]);
  const ofImages = ["www/img deleted 0", "www/img/a.png deleted 0", "www/img/b.png deleted 0"];
  assert.deepEqual(await listed("--all"), [...ofDocs, ...ofImages]);

  const { progress } = await client.captures.run("", { exclude: ["tmp"] });
  const { state, entriesNew, entriesChanged, entriesDeleted } = progress!;
  assert.deepEqual([state, entriesNew, entriesChanged, entriesDeleted], [CaptureState.SUCCEEDED, 1n, 3n, 3n]);
  for (const name of ["docs/a.txt", "www/img/a.png"]) await client.rollback(name, 1);
  assert.equal(shell("cat docs/a.txt www/img/a.png").toString(), "text\npng\n");
});

test("people get a bounded list, and an entry that cannot be captured is named and fails the command", async () => {
  shell(`for n in {1..30}; do echo $n > docs/many$n; done; mkdir docs/.safefile`);
  const status = await run(0, "status", "docs");
  assert.equal(status.match(/^unprotected/gm)?.length, 20);
  assert.match(status, /^and 10 more, which --all lists$/m);
  assert.match(await run(7, "capture", "docs", "--dry-run"), /1 entry would be left out/);
  const reported = await run(7, "capture", "docs");
  assert.match(reported, /^left out +docs\/\.safefile has a path that /im);
  assert.match(reported, /captured part of docs: 30 new.*\n.*1 entry could not be captured/);
  await run(8, "status", "docs", "--check");
  await run(0, "capture", "docs", "--exclude", ".safefile");
});

test("setuid, setgid and sticky bits come back with the file, and no caller gets them on anything else", async () => {
  shell(`mkdir -p bin/shared bin/drop; cd bin; echo tool > tool; head -c 100000 /dev/urandom > large; echo plain > plain
    chmod 6755 tool; chmod 3751 large; chmod 2775 shared; chmod 1777 drop`);
  const modes = (names = "tool large plain shared drop") =>
    shell(`cd bin; stat -c %a ${names}`).toString().trim().split("\n");
  const first = modes();
  assert.deepEqual([first[0], first[1], first[3], first[4]], ["6755", "3751", "2775", "1777"]);
  await run(0, "snapshot", "create", "bin", "tools");
  const restore = () => run(0, "restore", "bin", "--tree", "--snapshot", "tools");
  shell("cd bin; chmod u-s tool; chmod -t large drop; chmod g-s shared; chmod u+s plain");
  assert.match(await run(8, "status", "bin", "--check"), /0 unprotected, 5 changed/);
  assert.equal(await run(0, "diff", "bin", "--from", "tools"), "P drop/\nP large\nP plain\nP shared/\nP tool\n");
  await restore();
  assert.deepEqual(modes(), first);
  shell("rm -r bin/*");
  await restore();
  assert.deepEqual(modes(), first);
  await run(0, "status", "bin", "--check");
  await run(0, "export", "bin", "--output", `${volume}.tar`);
  const listed = execFileSync("tar", ["-tvf", `${volume}.tar`]).toString();
  rmSync(`${volume}.tar`);
  assert.match(listed, /^-rwsr-sr-x .*bin\/tool$/m);
  assert.match(listed, /^drwxrwxrwt .*bin\/drop\/$/m);

  await client.copy("bin/tool", "bin/copy");
  await run(0, "restore", "bin/tool", "--snapshot", "tools", "--to", "bin/elsewhere");
  await client.move("bin/large", "bin/moved");
  assert.deepEqual(modes("copy elsewhere moved"), ["755", "755", "3751"]);
  const changes = [
    () => client.write("bin/tool", Buffer.from("mine")),
    () => client.append("bin/tool", Buffer.from("more")),
    () => client.setAttributes("bin/tool", { mode: 0o777 }),
  ];
  for (const change of changes) {
    const { revision } = await client.stat("bin/tool");
    await change();
    assert.match(modes("tool")[0]!, /^7[57][57]$/);
    await client.rollback("bin/tool", revision);
    assert.deepEqual(modes("tool"), ["6755"]);
  }
  // As for a replica that is not root, and cannot give the file away.
  const stored = { specialBits: 0o7000, owner: { uid: 1, gid: 2 } };
  const given = [stored.owner, { uid: 9, gid: 2 }, { uid: 1, gid: 9 }].map(
    (owner) => allowedForOwner(stored, owner).specialBits,
  );
  assert.deepEqual(given, [0o7000, 0o3000, 0o5000]);
});

test("a schedule keeps capturing, is an incident while it fails, and can be removed", async () => {
  for (const every of ["10", "500ms", "8d"]) await run(2, "capture", "--every", every);
  assert.match(await run(0, "capture", "docs", "--every", "1s"), /^docs is captured every 1s/);
  const incidents = async () => (await collect(client.incidents())).filter(({ kind }) => kind === IncidentKind.CAPTURE);
  await until(async () => (await incidents()).length > 0);
  assert.match(await run(0, "schedules"), /^every 1s +last \S+ \w+ \w{26} {2}docs\n$/);

  shell("rmdir docs/.safefile; echo scheduled > docs/new.txt");
  await until(async () => (await hasRevisions("docs/new.txt")) && (await incidents())[0]?.resolveTime !== undefined);
  assert.equal((await incidents()).length, 1);
  await run(0, "unschedule", "docs");
  await run(3, "unschedule", "docs");
  assert.deepEqual(await client.captures.schedules(), []);
  assert.equal(readFileSync(path.join(volume, "docs/new.txt"), "utf8"), "scheduled\n");
});
