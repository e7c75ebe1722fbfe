/** Users' text stays text in all that the command prints and proposes. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdir, readdir, readFile, symlink, writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import * as grpc from "@grpc/grpc-js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";
import { FakeServer } from "./fake-server.js";
import { fault } from "./fault.js";
import { commandTree, runHere } from "./in-process.js";

const HOSTILE = "x\u001b[2J\u009b1A\u202e\u007f\r\nforged";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);
const dir = await tempDir(cleanup);
const run = (...args: string[]) => runHere(args, { SAFEFILE_ADDRESS: replica.address });

/** Runs a command for people and for programs. Returns all that it printed. */
async function printedBy(...args: string[]): Promise<string> {
  const runs = [await run(...args), await run("--json", ...args)];
  const all = runs.map(({ stdout, stderr }) => stdout + stderr).join("");
  assert.doesNotMatch(all, /(?!\n)[\p{Cc}\p{Bidi_Control}]|^\s*forged/mu, JSON.stringify([args, all]));
  return all;
}

test("no command prints an argument or a value so that it acts on a terminal", async () => {
  // These run until they are interrupted, or take stdin.
  const endless = ["mcp", "top"];
  for (const command of commandTree().commands.filter((each) => !endless.includes(each.name()))) {
    const operands = command.registeredArguments.map(() => HOSTILE);
    if (operands.length > 0) await printedBy(command.name(), ...operands);
    await printedBy(command.name(), `--${HOSTILE}`);
  }
  for (const option of ["--volume", "--timeout", "--ca", "--token-file"]) await printedBy(option, HOSTILE, "ls");
});

test("what other people wrote is shown as text, and programs get it unchanged", async () => {
  const text = "x\u009b2J\u202eforged";
  await client.write("t/file", Buffer.from("1"), { labels: { by: text } });
  await client.setAttributes("t/file", { setXattrs: { [HOSTILE]: Buffer.from(HOSTILE) } });
  const { lockId } = await client.locks.acquire("locked", { owner: "x\u202eforged" });
  for (const args of [["stat", "t/file"], ["log", "t/file"], ["locks"]])
    assert.match(await printedBy(...args), /forged/);
  assert.equal(JSON.parse((await run("--json", "stat", "t/file")).stdout).xattrs[HOSTILE], HOSTILE);
  await client.locks.break(lockId, "x\u202eforged");
  await printedBy("incidents");
  await writeFile(`${volume}/t/${HOSTILE}`, "");
  await symlink(HOSTILE, `${volume}/t/link`);
  assert.match(await printedBy("ls", "t"), /forged/);
  execFileSync("mkfifo", [`${volume}/t/pipe ${HOSTILE}`]);
  assert.match(await printedBy("export", "t", "--allow-incomplete", "-o", `${dir}/t.tar`), /forged/);
});

test("local names are shown as text, also in a progress bar", async () => {
  await mkdir(`${dir}/tree`);
  await writeFile(`${dir}/tree/${HOSTILE}`, Buffer.alloc(1_100_000));
  await client.write("plain", Buffer.from("1"));
  assert.match(await printedBy("put", "-r", `${dir}/tree`, "up"), /forged/);
  assert.match(await printedBy("get", "plain", `${dir}/${HOSTILE}`), /forged/);
  assert.match(await printedBy("--progress", "put", `${dir}/tree/${HOSTILE}`, "up/"), /forged/);
});

test("the message of a server is shown as text", async () => {
  const fake = await FakeServer.start(cleanup);
  const refusal = fault(grpc.status.ABORTED, "PRECONDITION_FAILED", HOSTILE, { metadata: { path: HOSTILE } });
  for (const _ of ["people", "programs"]) fake.plant("DeleteFile", (_call, reply) => reply(refusal));
  assert.match(await printedBy("--address", fake.address, "rm", "a"), /forged/);
});

test("a proposed command, pasted into a shell, brings back exactly that path at the same replica", async () => {
  for (const name of ["-draft", "--json", "-", "a b", "it's", "$(echo no)", "`echo no`", "*", "~", "#1", "=ls", "!!"])
    for (const isTree of [false, true]) {
      const file = isTree ? `${name}d/file` : name;
      await client.write(file, Buffer.from(name));
      const { stdout } = await runHere(["--address", replica.address, "rm", "-r", "--", file.split("/")[0]!], {});
      const [, proposed] = /undo with `safefile ([^`]*)`\n$/.exec(stdout) ?? assert.fail(stdout);
      const words = execFileSync("bash", ["--norc", "-c", `printf '%s\\0' ${proposed}`], { cwd: dir })
        .toString()
        .split("\0");
      assert.deepEqual(words.slice(-3), ["--address", replica.address, ""]);
      assert.equal((await runHere(words.slice(0, -1), {})).code, 0, proposed);
      assert.equal(await readFile(`${volume}/${file}`, "utf8"), name);
    }
});

test("only Output writes to stdout and stderr, and only it builds commands from values", async () => {
  const sources = new URL("./src/", import.meta.resolve("@safefile/cli/package.json"));
  const names = (await readdir(sources, { recursive: true })).filter((name) => /(?<!\.test)\.ts$/.test(name));
  const having = async (pattern: RegExp) => {
    const texts = await Promise.all(names.map((name) => readFile(new URL(name, sources), "utf8")));
    return names.filter((_, at) => pattern.test(texts[at]!)).sort();
  };
  // program.ts hands on the help of commander, and its errors after `shownLine`.
  assert.deepEqual(await having(/std(out|err)\.write\(|console\.\w+\(/), ["output.ts", "program.ts"]);
  assert.deepEqual(await having(/`safefile (?!audit \$\{action)[a-z][^`\n]*\$\{/), []);
});
