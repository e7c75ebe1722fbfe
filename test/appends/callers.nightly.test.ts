import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { linkSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { until } from "../../services/model/async/waiting.js";
import { runHere } from "../clients/in-process.js";
import { Relay } from "../conformance/relay.js";
import { Cleanup, endWithParent } from "../support/cleanup.js";
import { MAIN, NODE, tempDir } from "../support/cli.js";
import { startWorld, type World } from "../support/world.js";
import { writeRules } from "../write/content-rules/ruled.js";

const cleanup = Cleanup.of({ after });
let world: World;
let directory: string;
before(async () => {
  directory = await tempDir(cleanup);
  const rules = [{ name: "text", paths: ["logs"], format: "utf-8", sizeBytesMax: 2_000_000 }];
  const file = await writeRules(directory, { "rules.yaml": { rules } });
  world = await startWorld(cleanup, { SAFEFILE_CONTENT_RULES_FILE: file, SAFEFILE_LOCK_WAIT_MS: "2000" });
});

const inPlace = { inPlace: true };
const LINES = Array.from({ length: 150_000 }, (_, at) => `€ ${at}\n`).join("");
const at = (path: string) => `${world.volume}/${path}`;
const textOf = (path: string) => readFileSync(at(path), "utf8");

function append(path: string, input: string, ...flags: string[]) {
  writeFileSync(`${directory}/input`, input);
  const env = { SAFEFILE_ADDRESS: world.replica.address };
  return runHere(["append", "--in-place", path, `${directory}/input`, ...flags], env);
}

test("a rule for UTF-8 judges the added bytes, and the log keeps its inode", async () => {
  const { client } = world;
  await client.write("logs/ruled", "");
  writeFileSync(at("logs/ruled"), "\0\n");
  const { ino } = statSync(at("logs/ruled"));
  for (const validateOnly of [true, false]) {
    await client.append("logs/ruled", "é\n", { ...inPlace, validateOnly });
    const refused = client.append("logs/ruled", Buffer.of(0x61, 0xc3), { ...inPlace, validateOnly });
    await assert.rejects(refused, { reason: "CONTENT_REJECTED", message: /added bytes, byte 0xC3 at offset 1/ });
  }
  assert.deepEqual([textOf("logs/ruled"), statSync(at("logs/ruled")).ino], ["\0\né\n", ino]);
});

test("a transaction refuses inPlace", async () => {
  const step = { action: "append", path: "logs/none", data: "a\n" } as const;
  const refusal = { reason: "ARGUMENT_INVALID", outcome: "NOT_COMMITTED", message: /inPlace/ };
  await assert.rejects(world.client.transaction([{ ...step, ...inPlace }]), refusal);
  await assert.rejects(world.client.transaction([step], inPlace as object), refusal);
});

test("the command appends input of any length, and prints a warning once", async () => {
  await world.client.write("logs/long", "");
  linkSync(at("logs/long"), at("logs/second-name"));
  const { code, stderr } = await append("logs/long", LINES);
  assert.deepEqual([code, stderr.match(/second hard link/g)?.length], [0, 1], stderr);
  assert.equal((await append("logs/long", "")).code, 0);
  assert.ok(textOf("logs/long") === LINES);
});

test("a small input is one revision, and a call with a condition or request id is never split", async () => {
  for (const flag of ["--request-id=a", "--if-revision=0", "--etag=a"])
    assert.match((await append("logs/one", LINES, flag)).stderr, /more than 1048576 bytes/);
  assert.match((await append("logs/one", "a\nb\nc")).stdout, /revision 1; 5 bytes were added at 0/);
});

test("a failure says how much of the input is in the log", async () => {
  const { code, stderr } = await append("logs/part", LINES + LINES);
  assert.equal(code, 1);
  assert.match(stderr, new RegExp(`first ${statSync(at("logs/part")).size} bytes .*CONTENT_REJECTED`));
});

test("a line that a rule rejects costs only itself", async () => {
  const { code, stderr } = await append("logs/most", `${LINES}bad\0\nlast\n`);
  assert.equal(code, 1);
  assert.match(stderr, /rejects this line.*bad.*except the 1 printed/s);
  assert.ok(textOf("logs/most") === `${LINES}last\n`);
});

test("a log of another program keeps its rights through the manual's rotation", async () => {
  writeFileSync(at("foreign"), "x\n", { mode: 0o600 });
  await runHere(["mv", "foreign", "foreign.1"], { SAFEFILE_ADDRESS: world.replica.address });
  await append("foreign", "y\n");
  assert.deepEqual([textOf("foreign"), statSync(at("foreign")).mode & 0o777], ["y\n", 0o600]);
});

test("whole lines of a running program reach the log, also through a lock and an outage", async (t) => {
  const relay = new Relay(() => Number(world.replica.address.split(":")[1]));
  const address = `127.0.0.1:${await relay.start()}`;
  t.after(() => relay.stop());
  await world.client.write("logs/piped", "");
  const args = [MAIN, "append", "--in-place", "logs/piped", "--address", address];
  const command = spawn(NODE, args, { stdio: ["pipe", "ignore", "pipe"] });
  endWithParent(command);
  t.after(() => command.kill("SIGKILL"));
  const closed = once(command, "close");
  let printed = "";
  command.stderr.setEncoding("utf8").on("data", (text: string) => {
    printed += text;
  });
  const reaches = async (state: () => boolean) =>
    assert.ok(await until({ msMax: 60_000, pauseMs: 50 }, state), `${textOf("logs/piped")}\n${printed}`);
  command.stdin.write("one\ntw");
  await reaches(() => textOf("logs/piped") === "one\n");
  await world.client.append("logs/piped", "other\n", inPlace);
  command.stdin.write("o\n");
  await reaches(() => textOf("logs/piped").endsWith("two\n"));
  const held = await world.client.locks.hold("logs/piped");
  command.stdin.write("locked\n");
  await reaches(() => /trying again.*was busy/.test(printed));
  await held.release();
  await reaches(() => textOf("logs/piped").endsWith("locked\n"));
  // A line is in the file before the command has the answer, and an append warns only once.
  // So the outage must meet an append that has not warned yet.
  command.stdin.write("free\n");
  await reaches(() => textOf("logs/piped").endsWith("free\n"));
  await relay.stop();
  command.stdin.end("end");
  await reaches(() => printed.match(/trying again/g)?.length === 2);
  await relay.start();
  assert.deepEqual([await closed, textOf("logs/piped")], [[0, null], "one\nother\ntwo\nlocked\nfree\nend"]);
});
