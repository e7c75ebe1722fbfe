/** The help, `put --run`, `edit`, and errors that name what is really at a path. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";
import { commandTree, runHere } from "./in-process.js";
import { shellFor } from "./shell.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);
const { address } = replica;
const dir = await tempDir(cleanup);
const run = (...args: string[]) => runHere(args, { SAFEFILE_ADDRESS: address });
const text = (name: string) => readFile(path.join(volume, name), "utf8");
/** The copies for the editor lie here. */
const copies = await tempDir(cleanup);
process.env.TMPDIR = copies;
after(() => delete process.env.TMPDIR);

/** Edits with a shell script for an editor. `$1` is the file. */
const edit = (name: string, script: string, ...args: string[]) =>
  runHere(["edit", name, ...args], { SAFEFILE_ADDRESS: address, EDITOR: `edit() { ${script}; }; edit` });

test("--help fits one screen, and help --all has every command in a group, on one line", async () => {
  const screen = (await run("--help")).stdout.trimEnd().split("\n");
  assert.ok(screen.length <= 24 && screen.every(({ length }) => length <= 80), screen.join("\n"));
  assert.equal((await run("help")).stdout.trimEnd(), screen.join("\n"));
  const { stdout } = await run("help", "--all");
  assert.doesNotMatch(stdout, /^Others:/m, "add the command to a group in clients/cli/src/commands/help.ts");
  const lines = stdout
    .slice(0, stdout.indexOf("Options of every"))
    .split("\n")
    .filter((line) => line.startsWith(" "));
  const names = commandTree().commands.map((command) => command.name());
  assert.deepEqual(lines.map((line) => line.split(" ")[2]).sort(), names.sort());
  assert.match(stdout, /^Paths:.*^Times:.*^Exit codes:/ms);
  assert.match((await run("put", "--help")).stdout, /^Usage: safefile put \[options\] <local> <path>\n.*^Options:/ms);
  assert.deepEqual(await run("help", "snapshot", "create"), await run("snapshot", "create", "--help"));
  assert.deepEqual([(await run("help", "restore")).code, (await run("help", "nothing")).code], [0, 2]);
});

test("put --run writes the output only if every program has succeeded", async () => {
  assert.equal((await run("put", "--run", "echo good > /dev/stdout", "dump")).code, 0);
  for (const [command, code, ...more] of [
    ["echo half; exit 3", 3],
    ["(head -c 3000000 /dev/zero; exit 4) | cat", 4],
    ["echo half; exec >&- 2>&-; sh -c 'kill -9 $$'", 137],
    ["echo half; exit 5", 5, "--if-changed"],
  ] as const) {
    const failed = await run("put", "--run", command, "dump", ...more);
    assert.equal(failed.code, 1);
    assert.match(failed.stderr, new RegExp(`ended with code ${code}, so dump was not written`));
  }
  assert.match((await run("put", "--run", "echo good", "dump", "--if-changed")).stdout, /dump is unchanged/);
  assert.deepEqual([await text("dump"), (await client.stat("dump")).revision], ["good\n", 1n]);
  assert.equal((await run("put", "--run", "head -c 3000000 /dev/zero", "zeros")).code, 0);
  assert.equal((await client.stat("zeros")).sizeBytes, 3_000_000n);
  assert.match((await run("put", "--run", "true", "-", "dump")).stderr, /give only the path/);
});

test("put --run ends its command at a refusal or at Ctrl-C, and writes nothing", async () => {
  await client.write("taken", "1");
  assert.equal((await run("put", "--run", `sleep 20; touch ${dir}/survived`, "taken", "--volume", "none")).code, 3);
  assert.ok(!existsSync(`${dir}/survived`));
  const command = `echo half; echo $$ > ${dir}/pid; echo begun >&2; sleep 20`;
  await exitsWith(1, ["put", "--run", command, "taken"], { address, interruptAt: /begun/ });
  const pid = Number(await readFile(`${dir}/pid`, "utf8"));
  assert.throws(() => process.kill(pid, 0), { code: "ESRCH" });
  assert.equal(await text("taken"), "1");
});

test("edit creates and changes a file, keeps its mode, and leaves no copy", async () => {
  const name = "e/it's $(a) b.txt";
  assert.match((await edit(name, "true")).stdout, /was not created/);
  assert.equal((await edit(name, 'echo one > "$1"')).code, 0);
  await client.setAttributes(name, { mode: 0o440 });
  assert.equal((await edit(name, 'sed -i s/one/two/ "$1"', "--label", "by=hand")).code, 0);
  assert.match((await edit(name, 'touch "$1"')).stdout, /is unchanged/);
  assert.match((await edit(name, "return 7")).stderr, /ended with code 7/);
  const { mode, revision } = await client.stat(name);
  assert.deepEqual([await text(name), mode, revision], ["two\n", 0o440, 3n]);
  assert.deepEqual(await readdir(copies), []);
});

test("edit never overwrites a colleague's change, and its advice merges both", async () => {
  await writeFile(`${volume}/shared`, "a\nb\nc\n");
  const { code, stderr } = await edit("shared", `sed -i s/a/mine/ "$1"; sed -i s/c/theirs/ ${volume}/shared`);
  assert.equal(code, 4);
  assert.match(stderr, /shared was changed while you edited it/);
  assert.equal(await text("shared"), "a\nb\ntheirs\n");
  const [merge, put] = [...stderr.matchAll(/`([^`]+)`/g)].map(([, line]) => line!);
  execFileSync("sh", ["-c", merge!]);
  await (await shellFor(cleanup, address, volume))(put!);
  assert.equal(await text("shared"), "mine\nb\ntheirs\n");
});

test("edit keeps the work when the file is created or deleted meanwhile, or the editor fails", async () => {
  for (const [script, code, says] of [
    [`echo theirs > ${volume}/race`, 4, /was created while/],
    ["return 1", 1, /ended with code 1/],
    [`rm ${volume}/race`, 4, /was deleted or moved while/],
  ] as const) {
    const { error } = JSON.parse((await edit("race", `echo mine > "$1"; ${script}`, "--json")).stderr);
    assert.equal(error.exitCode, code);
    assert.match(error.message, says);
    assert.equal(await readFile(error.keptFile, "utf8"), "mine\n");
    assert.notEqual(await text("race").catch(() => ""), "mine\n");
  }
});

test("an error says that the path is a directory, a link or a file without history, or is not there", async () => {
  await mkdir(`${volume}/found`);
  await client.makeDirectory("made");
  await writeFile(`${volume}/old`, "old");
  await symlink("old", `${volume}/link`);
  await client.write("known", "1");
  await client.write("touched", "1");
  await writeFile(`${volume}/touched`, "by hand");
  for (const [line, code, says] of [
    ["cat found", 2, /found is a directory\..*\n.*`safefile ls found`/],
    ["cat made --revision 1", 2, /made is a directory/],
    [`get found ${dir}/x`, 2, /found is a directory\..*\n.*Add -r/],
    ["rm made", 2, /made is a directory\..*\n.*Add -r/],
    ["cp found x", 2, /found is a directory\..*\n.*Add -r/],
    ["mv known made", 4, /made is a directory\..*\n.*write made\//],
    ["put /dev/null found", 2, /found is a directory\..*\n.*write found\//],
    ["diff found", 3, /found is a directory\..*\n.*--from/],
    ["rollback found 1", 3, /found is a directory\..*\n.*restore found --as-of/],
    ["rollback made 1", 2, /made is a directory/],
    ["log found", 0, /found has no history/],
    ["cat link", 2, /link is a symbolic link to old/],
    ["diff old", 3, /old has no history.*\[BACKUP_VERSION\]\n.*`safefile capture old`/],
    ["rollback old 1", 3, /old has no history/],
    ["purge old --dry-run", 2, /old has no revisions, so there is nothing to purge/],
    ["rm old --if-revision 1", 4, /old has no history.*\n.*--etag/],
    ["rm touched --if-revision 1", 4, /another program has changed it/],
    ["restore nothing", 3, /Nothing is at nothing, and it has no history/],
    ["restore found --snapshot absent --to x", 3, /There is no snapshot absent/],
    ["rollback known 9", 3, /known has no revision 9/],
    ["rollback touched 9", 3, /touched has no revision 9/],
  ] as const) {
    const failed = await run(...line.split(" "));
    assert.match(failed.stderr, says, line);
    assert.equal(failed.code, code, line);
  }
  assert.match((await edit("found", "true")).stderr, /found is a directory/);
});

test("mv prints the command that takes it back", async () => {
  await client.write("moving/a", "a");
  for (const source of ["moving/a", "moving"]) {
    const { stdout } = await run("mv", source, "moved");
    const [, undo] = /; undo with `safefile (.*)`$/m.exec(stdout) ?? assert.fail(stdout);
    assert.equal((await run(...undo!.split(" "))).code, 0);
    assert.deepEqual([await text("moving/a"), existsSync(path.join(volume, "moved"))], ["a", false]);
  }
});
