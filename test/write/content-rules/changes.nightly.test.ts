import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, test } from "node:test";
import { runHere } from "../../clients/in-process.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempDir } from "../../support/cli.js";
import { until } from "../../support/eventually.js";
import { type Answer, ask, type Call } from "../../support/raw.js";
import { startReplica } from "../../support/replica.js";
import { connect, startWorld } from "../../support/world.js";
import { file, type Options, recovery, type Step, upload } from "../../system/bad-case.js";
import { Caller } from "../../system/guarded.js";
import { type Header, received, UploadStream, uploadNames } from "../../system/upload-stream.js";
import { PNG, writeRules } from "./ruled.js";

const cleanup = Cleanup.of({ after });

const bytes = (text: string) => Buffer.from(text);
const digest = (data: Uint8Array) => hash("sha256", data, "buffer");
const GOOD = bytes("name: web\nport: 80\n");
const BAD = bytes("name: web\nport: http\n");
/** Too large for a journal record. */
const large = (data: Buffer) => Buffer.concat([data, bytes("# more\n".repeat(20_000))]);
const MB = 1_000_000;

const directory = await tempDir(cleanup);
const contentRulesFile = await writeRules(directory, {
  "rules.yaml": {
    rules: [
      { name: "conf", paths: "conf/**/*.yaml", format: "yaml", schema: "conf.json" },
      { name: "text", paths: "text", format: "utf-8", sizeBytesMax: MB },
      { name: "images", paths: "images", mediaTypes: "image/png" },
      { name: "digests", paths: "releases", digestRequired: true },
      { name: "pinned", paths: "releases/pinned", sha256: hash("sha256", GOOD) },
    ],
  },
  "conf.json": { properties: { port: { type: "integer" } } },
  "policies.cedar": `permit (principal, action, resource);
    forbid (principal, action == Safefile::Action::"read", resource in Safefile::Path::"conf/secret.yaml");`,
});
/** A replica without rules on the same volume. What it writes is like what was there before the rules. */
const free = await startWorld(cleanup);
const { volume } = free;
const config = { contentRulesFile, policyFile: join(directory, "policies.cedar") };
const replica = await startReplica({ cleanup, volume, redis: [free.redis.url], config });
const { raw, client } = connect(cleanup, replica);
const caller = new Caller(raw);
const live = (path: string) => readFile(join(volume, path));

function passed({ code, message }: Answer): void {
  assert.equal(code, "OK", message);
}

function rejected({ code, info, message }: Answer, metadata: Readonly<Record<string, string>>): void {
  assert.deepEqual([code, info?.reason], ["INVALID_ARGUMENT", "CONTENT_REJECTED"], message);
  assert.partialDeepStrictEqual(info?.metadata, { outcome: "NOT_COMMITTED", ...metadata });
}

let count = 0;
/** Makes a file without any rule. */
async function made(data: Uint8Array, path = `free/${count++}/a.yaml`): Promise<string> {
  await free.client.write(path, data);
  return path;
}

/** Prepares what a call needs, and returns the call by which `path` gets `data`. */
type Way = (path: string, data: Buffer, options: Options) => Promise<Call>;
const edits = (data: Buffer) => [{ offset: 5n, length: BigInt(GOOD.length - 5), data: data.subarray(5) }];
const parent = (path: string) => path.slice(0, path.lastIndexOf("/"));
/** A transaction with another, valid change beside the one in question. */
const beside = (path: string, action: Step["action"], options: Options) =>
  ask(file.executeTransaction, {
    operations: [{ path: `free/${count++}`, action: { case: "write", value: {} } }, { path, action } as Step],
    options,
  });

const WAYS: Readonly<Record<string, Way>> = {
  write: async (path, data, options) => ask(file.writeFile, { path, data, options }),
  upload: async (path, data, options) => upload({ path, options }, data.subarray(0, 7), data.subarray(7)),
  "upload with an id": async (path, data, options) => upload({ path, options, uploadId: `u${count++}` }, data),
  "append to nothing": async (path, data, options) => ask(file.appendFile, { path, data, options }),
  append: async (path, data, options) =>
    ask(file.appendFile, { path: await made(data.subarray(0, 16), path), data: data.subarray(16), options }),
  patch: async (path, data, options) =>
    ask(file.patchFile, { path: await made(GOOD, path), edits: edits(data), options }),
  copy: async (targetPath, data, options) => ask(file.copyFile, { path: await made(data), targetPath, options }),
  "copy of a revision": async (targetPath, data, options) =>
    ask(file.copyFile, { path: await made(GOOD, await made(data)), revision: 1n, targetPath, options }),
  "copy of another program's file": async (targetPath, data, options) => {
    await writeFile(join(volume, "outside"), data);
    return ask(file.copyFile, { path: "outside", targetPath, options });
  },
  move: async (targetPath, data, options) => ask(file.moveFile, { path: await made(data), targetPath, options }),
  "move of a directory": async (target, data, options) =>
    ask(file.moveFile, { path: parent(await made(data)), targetPath: parent(target), options }),
  adopt: async (path, data, options) => {
    const directory = parent(path);
    const name = Buffer.from([0xff]);
    await made(GOOD, `${directory}/other`);
    await writeFile(Buffer.concat([bytes(`${volume}/${directory}/`), name]), data);
    return ask(file.adoptFile, { directory, name, targetName: "a.yaml", options });
  },
  "transaction that writes": async (path, data, options) => beside(path, { case: "write", value: { data } }, options),
  "transaction that appends": async (path, data, options) =>
    beside(await made(data.subarray(0, 16), path), { case: "append", value: { data: data.subarray(16) } }, options),
  "transaction that patches": async (path, data, options) =>
    beside(await made(GOOD, path), { case: "patch", value: { edits: edits(data) } }, options),
  "transaction that copies": async (targetPath, data, options) =>
    beside(await made(data), { case: "copy", value: { targetPath } }, options),
  "transaction that moves": async (targetPath, data, options) =>
    beside(await made(data), { case: "move", value: { targetPath } }, options),
};

/** Names, sizes and times of the files that users see, and the objects in the store. Names need not be UTF-8. */
const files = () =>
  execFileSync("find", [
    volume,
    "-type",
    "f",
    "(",
    "!",
    "-path",
    "*/.safefile/*",
    "-o",
    "-path",
    "*/objects/*",
    ")",
    "-printf",
    "%p %s %T@\n",
  ])
    .toString("latin1")
    .split("\n")
    .sort();

for (const [name, way] of Object.entries(WAYS))
  test(`${name}: the content that the path would get is checked, also by validate_only`, async () => {
    for (const sized of [(data: Buffer) => data, large]) {
      const path = `conf/${count++}/a.yaml`;
      for (const validateOnly of [true, false]) {
        const call = await way(path, sized(BAD), { validateOnly, requestId: `r${count++}` });
        const before = [files(), existsSync(join(volume, parent(path)))];
        rejected(await raw.send(call), { path, rule: "conf", check: "schema", line: "2", pointer: "/port" });
        assert.deepEqual([files(), existsSync(join(volume, parent(path)))], before);
        passed(await raw.send(await way(path, sized(GOOD), { validateOnly })));
      }
      assert.deepEqual(await live(path), sized(GOOD));
    }
  });

test("the dry runs of trees apply the rules to the bytes, and leave nothing", async () => {
  const local = await tempDir(cleanup);
  const run = (line: string) => runHere(line.split(" "), { SAFEFILE_ADDRESS: replica.address });
  const lines = [`sync ${local}/t`, `put -r ${local}/t`, `deploy ${local}/t`, `import ${local}/t.tar`];
  // An upload with an id keeps its bytes after validate_only, and tests above have made some.
  const earlier = new Set(await uploadNames(volume));
  for (const content of [BAD, large(BAD), GOOD]) {
    await writeRules(local, { "t/a.txt": BAD, "t/b.yaml": GOOD, "t/c.yaml": content });
    execFileSync("tar", ["-cf", "t.tar", "-C", "t", "."], { cwd: local });
    for (const line of lines) {
      const { code, stdout, stderr } = await run(`${line} conf/tried --dry-run`);
      const isRejected = /c\.yaml.*CONTENT_REJECTED/s.test(stdout + stderr);
      assert.deepEqual([code === 0, isRejected], [content === GOOD, content !== GOOD], `${line}: ${stdout}${stderr}`);
    }
  }
  assert(!existsSync(join(volume, "conf/tried")));
  await until(async () => (await uploadNames(volume)).every((name) => earlier.has(name)));
});

test("WriteFiles rejects one write and makes the next", async () => {
  const write = (requestId: string, data: Buffer) => ({
    write: { path: "conf/many.yaml", data, options: { requestId } },
  });
  const { messages } = await caller.send(file.writeFiles, write("bad", BAD), write("good", GOOD));
  const { answer } = messages.find(({ requestId }) => requestId === "bad")!;
  assert.match(answer.case === "error" ? answer.value.message : "", /line 2, column 1: \/port must be integer/);
  assert.deepEqual(await live("conf/many.yaml"), GOOD);
});

test("an upload ends as soon as it cannot pass, and leaves nothing", async () => {
  const text = Buffer.alloc(300_000, "a\n");
  const early: [Header, Buffer[], Record<string, string>][] = [
    [{ path: "text/a", sizeBytes: BigInt(MB + 1) }, [], { check: "sizeBytesMax" }],
    [{ path: "releases/a" }, [], { check: "digestRequired" }],
    [{ path: "releases/pinned", sha256: digest(BAD) }, [], { check: "sha256" }],
    [{ path: "text/a" }, [text, text, text, text], { check: "sizeBytesMax" }],
    [{ path: "text/a" }, [text, Buffer.from([0xfc, 0x61])], { check: "format", line: "150001" }],
    [{ path: "images/a" }, [text], { check: "mediaTypes" }],
  ];
  const before = await uploadNames(volume);
  for (const uploadId of ["", "early"])
    for (const [header, [first = bytes(""), ...more], metadata] of early)
      rejected(await raw.send(upload({ ...header, uploadId }, first, ...more), { end: false }), metadata);
  assert.deepEqual(await uploadNames(volume), before);
  passed(await raw.send(upload({ path: "images/a" }, PNG.subarray(0, 2), PNG.subarray(2), text)));
  rejected(await raw.send(upload({ path: "images/a" }, GOOD)), { check: "mediaTypes" });
});

test("a resumed upload is checked from its first byte, and can begin anew when it was rejected", async () => {
  const good = Buffer.alloc(900_000, "€");
  const header = { path: "text/resumed", uploadId: "resumed" };
  const resumed = async (data: Buffer) => {
    // Both offsets lie within a character.
    const first = await new UploadStream(cleanup, free.replica.address, header).send(data.subarray(0, 500_000));
    await received(volume, 500_000);
    await first.cut();
    return await (await new UploadStream(cleanup, replica.address, header).send(data.subarray(400_000), 400_000)).end();
  };
  rejected(await resumed(Buffer.from(good).fill(0xfc, 3, 4)), { problem: "byte 0xFC at offset 3 is not valid UTF-8" });
  passed(await resumed(good));
  assert.deepEqual(await live(header.path), good);
});

test("appends that each fit cannot exceed the size together", async () => {
  const append = () => caller.send(file.appendFile, { path: "text/log", data: Buffer.alloc(400_000, "a") });
  const answers = await Promise.all([append(), append(), append(), append()]);
  // The stage shows that the file was not staged to its end.
  for (const answer of answers) if (answer.code !== "OK") rejected(answer, { check: "sizeBytesMax", stage: "execute" });
  assert.equal((await live("text/log")).length, 800_000);
});

test("each request that brings bytes needs the digest that a rule asks for", async () => {
  const path = "releases/a";
  const data = GOOD;
  const calls = (sha256: Uint8Array) => [
    ask(file.writeFile, { path, data, sha256 }),
    upload({ path, sha256 }, data),
    beside(path, { case: "write", value: { data, sha256 } }, {}),
    beside(path, { case: "patch", value: { edits: edits(data), sha256 } }, {}),
    ask(file.patchFile, { path, edits: edits(data), sha256 }),
    ask(file.appendFile, { path, data, sha256 }),
  ];
  for (const call of calls(digest(data))) passed(await raw.send(call));
  for (const call of calls(bytes(""))) rejected(await raw.send(call), { check: "digestRequired" });
  rejected(await caller.send(file.copyFile, { path, targetPath: "releases/pinned" }), { rule: "pinned" });
  passed(await caller.send(file.copyFile, { path: await made(GOOD), targetPath: "releases/pinned" }));
});

test("an upload states its digest on demand where a rule requires one", async () => {
  await client.upload("releases/on-demand", () => [GOOD], { sha256OnDemand: async () => digest(GOOD) });
  assert.deepEqual(await live("releases/on-demand"), GOOD);
});

test("a request that was committed before its rule came gets its first outcome", async () => {
  for (const name of ["write", "upload", "upload with an id", "append", "move", "transaction that writes"]) {
    const call = await WAYS[name]!(`text/${count++}`, large(PNG), { requestId: `r${count++}` });
    passed(await free.raw.send(call));
    assert.partialDeepStrictEqual((await raw.send(call)).messages, [{ result: { replayed: true } }], name);
  }
});

test("a path gets back what it has held, but a restore elsewhere is checked", async () => {
  const path = "conf/old.yaml";
  const { operationId } = await free.client.write(path, BAD);
  await caller.call(file.setAttributes, { path, mode: 0o600 });
  await client.write(path, GOOD);
  await caller.call(recovery.rollbackFile, { path, revision: 1n });
  await caller.call(file.deleteFile, { path });
  const restore = async (more: { targetPath?: string; dryRun?: boolean }) => {
    const point = { case: "asOfOperation" as const, value: operationId };
    const { restoreId } = await caller.call(recovery.startRestore, { path, point, ...more });
    const { messages } = await caller.send(recovery.watchRestore, { restoreId });
    return messages.map(({ event }) => (event.case === "item" && event.value.error?.message) || "").join("");
  };
  assert.equal(await restore({}), "");
  assert.deepEqual(await live(path), BAD);
  for (const dryRun of [true, false])
    assert.match(await restore({ targetPath: "conf/new/a.yaml", dryRun }), /rejects the content for conf\/new\/a.yaml/);
  assert.ok(!existsSync(join(volume, "conf/new")));
});

test("a caller that may append and not read learns no line and no key", async () => {
  const path = await made(BAD, "conf/secret.yaml");
  for (const validateOnly of [true, false]) {
    const answer = await caller.send(file.appendFile, { path, data: bytes("\n"), options: { validateOnly } });
    rejected(answer, { check: "schema" });
    assert.doesNotMatch(JSON.stringify(answer), /port|line/);
  }
  rejected(await caller.send(file.writeFile, { path, data: BAD }), { line: "2" });
});

test("a parser that hangs holds up no other change, one that is killed is replaced, and all end with the replica", async () => {
  const parsers = () =>
    readFileSync(`/proc/${replica.pid}/task/${replica.pid}/children`, "utf8").match(/\d+/g)!.map(Number);
  await client.write("conf/held.yaml", GOOD);
  const stopped = parsers();
  for (const pid of stopped) process.kill(pid, "SIGSTOP");
  const waiting = client.write("conf/held.yaml", bytes("port: 81"));
  try {
    // The result for this content is known, and the write that waits holds no lease.
    assert.equal((await client.write("conf/held.yaml", GOOD)).revision?.revision, 2n);
  } finally {
    for (const pid of stopped) process.kill(pid, "SIGKILL");
  }
  assert.equal((await waiting).revision?.revision, 3n);
  const left = parsers();
  await replica.kill();
  const commandOf = (pid: number) => readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "");
  for (const pid of left) await until(async () => (await commandOf(pid)) === "" || undefined);
});
