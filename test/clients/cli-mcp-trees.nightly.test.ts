import assert from "node:assert/strict";
import { mkdir, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { Guarded } from "../system/guarded.js";
import { agentAt, replace } from "./agent.js";

const POLICY = `permit (principal, action, resource);
  forbid (principal, action, resource in Safefile::Path::"rights/secret");
  forbid (principal, action == Safefile::Action::"delete", resource in Safefile::Path::"rights/record");`;
const CONTENT_RULES = { rules: [{ name: "json", paths: ["**/*.json"], format: "json" }] };

test("agents search and change trees", { timeout: 600_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [guarded, home] = await Promise.all([Guarded.prepare(cleanup, POLICY, { bot: [] }), tempDir(cleanup)]);
  const tokenFile = path.join(home, "token");
  const contentRulesFile = path.join(home, "rules.yaml");
  await Promise.all([writeFile(tokenFile, "bot"), writeFile(contentRulesFile, JSON.stringify(CONTENT_RULES))]);
  const { address } = await guarded.start({ contentRulesFile });
  const start = (name: string) => agentAt({ cleanup, address }, ["--agent", name, "--token-file", tokenFile]);
  const [one, two] = await Promise.all([start("one"), start("two")]);

  const at = (name: string) => path.join(guarded.volume, name);
  /** Writes files as another program does. */
  const save = async (top: string, files: Record<string, string | Buffer>) => {
    for (const [name, content] of Object.entries(files)) {
      await mkdir(path.dirname(at(`${top}/${name}`)), { recursive: true });
      await writeFile(at(`${top}/${name}`), content);
    }
  };
  const filesOf = async (top: string) => {
    const files: Record<string, string> = {};
    for (const entry of await readdir(at(top), { recursive: true, withFileTypes: true })) {
      const file = path.join(entry.parentPath, entry.name);
      if (entry.isFile()) files[path.relative(at(top), file)] = await readFile(file, "utf8");
    }
    return files;
  };
  const linesOf = (text = "") => text.split("\n").filter(Boolean);
  /** The lines of all answers to one search. */
  const paged = async (tool: string, input: { limit: number; [name: string]: unknown }) => {
    const lines: string[] = [];
    let cursor: string | undefined;
    do {
      const { text = "", nextCursor } = await one.call(tool, { ...input, cursor });
      assert.ok(Buffer.byteLength(text) <= input.limit);
      lines.push(...linesOf(text));
      cursor = nextCursor;
    } while (cursor);
    return lines;
  };

  await t.test("glob matches as a shell does, and refuses what can match nothing", async () => {
    await save("g", {
      "a.md": "",
      "B.MD": "",
      ".c.txt": "",
      "d/e.md": "",
      "d/Ü1.ts": "",
      "d/x/f.md": "",
      "[id]/(p)": "",
    });
    for (const [input, found] of [
      [{ pattern: "*.md" }, "a.md"],
      [{ pattern: "**/*.md" }, "a.md d/e.md d/x/f.md"],
      [{ pattern: "./d/*" }, "d/e.md d/x/ d/Ü1.ts"],
      [{ pattern: "*.{txt,MD}" }, ".c.txt B.MD"],
      [{ pattern: "d/U\u0308[0-9].?s" }, "d/Ü1.ts"],
      [{ pattern: "{a.md,d/x/*}" }, "a.md d/x/f.md"],
      [{ pattern: "d/*.md|*.md" }, "a.md d/e.md"],
      [{ pattern: "*/" }, "[id]/ d/"],
      [{ pattern: "[id]/(p)" }, "[id]/(p)"],
      [{ pattern: "**/*.md", exclude: ["x", "/a.*"] }, "d/e.md"],
    ] as const) {
      const { text } = await one.call("glob", { path: "g", ...input });
      assert.equal(linesOf(text).join(" ").replaceAll("g/", ""), found, input.pattern);
    }
    for (const pattern of ["../*", "!*.md", "d\\e.md", "[z-a]"])
      assert.match(await one.refusal("glob", { pattern }), /The glob/);
    await save("g", { ["a".repeat(200)]: "", ".safefile/hidden.md": "" });
    const { matches, notSearched } = await one.call("glob", { path: "g", pattern: `**/${"*a".repeat(100)}b` });
    assert.deepEqual([matches, notSearched[0].count], [0, 1]);
  });

  await t.test("a search that is cut goes on exactly where it has stopped, also across pages", async () => {
    const names = ["a/z", "a-", "a.b", "é", ...Array.from({ length: 520 }, (_, at) => `n${at}`)];
    await save("many", Object.fromEntries(names.map((name) => [name, ""])));
    const all = ["a/", ...names].map((name) => `many/${name}`).sort();
    assert.deepEqual((await paged("glob", { pattern: "many/**/*", limit: 2_800 })).sort(), all);
    const some = { pattern: "many/a**{,/*}", limit: 16 };
    assert.deepEqual(await paged("glob", some), ["many/a/", "many/a/z", "many/a-", "many/a.b"]);
    const { nextCursor: cursor } = await one.call("glob", some);
    assert.match(await one.refusal("glob", { pattern: "*", cursor }), /not from this search/);
    assert.match(await one.refusal("glob", { ...some, cursor: `x${cursor}` }), /not from this search/);

    await save("cut", { a: "x1\nx2\nx3\nx4\n", b: "x5\n" });
    const search = { path: "cut", pattern: "x", limit: 20 };
    assert.equal((await paged("grep", search)).join(" "), "cut/a 1:x1 2:x2 cut/a 3:x3 4:x4 cut/b 1:x5");
    const { nextCursor } = await one.call("grep", search);
    await two.call("patch", replace("cut/a", "x1\nx2\n", ""));
    assert.equal((await one.call("grep", { ...search, cursor: nextCursor })).text, "cut/a\n1:x3\n2:x4\n");
  });

  await t.test("grep finds lines with any ending, and names each file that it cannot search", async () => {
    await save("s", {
      "dos.txt": "\ufeffkey=1\r\nb\r\nkey=2\r\nd\r\ne\r\n",
      "sub/mac.md": "a\rKEY=3\r",
      "long.js": `${"😀".repeat(500)}-f(key)${"😀".repeat(500)}`,
      latin: Buffer.from("key=é", "latin1"),
      wide: Buffer.from("\ufeffkey=4", "utf16le"),
      binary: "key=5\0",
      large: "key=6\n".repeat(700_000),
    });
    await symlink("dos.txt", at("s/link"));
    const grep = (input: object) => one.call("grep", { path: "s", ...input });
    const found = await grep({ pattern: "^key\\=\\d$", ignoreCase: true });
    assert.equal(found.text, "s/dos.txt\n1:key=1\n3:key=2\n\ns/sub/mac.md\n2:KEY=3\n");
    const reasons = found.notSearched.map(({ first, reason }: Record<string, unknown>) => `${first} ${reason}`);
    assert.match(
      reasons.join(),
      /binary,s\/latin,s\/wide is binary, or in another encoding.*large is larger.*link is a symbolic/,
    );
    const around = await grep({ path: "s/dos.txt", pattern: "key", contextLines: 1 });
    assert.equal(around.text, "s/dos.txt\n1:key=1\n2-b\n3:key=2\n4-d\n");
    const files = await grep({ pattern: "=", include: "*.{md,txt}", filesOnly: true });
    assert.deepEqual([files.text, files.notSearched], ["s/dos.txt\ns/sub/mac.md\n", undefined]);
    assert.equal((await grep({ pattern: "=", include: "*.md", exclude: ["sub"] })).matches, 0);
    const long = await grep({ pattern: "f(key)", literal: true, include: "*.js" });
    assert.match(long.text, /^s\/long.js\n1:\[…\]😀{24}-f\(key\)😀{72}\[…\]\n$/u);
    assert.equal(long.linesCut, 1);
    for (const pattern of ["f(", "[[:alpha:]]", "\\Akey"])
      assert.match(await one.refusal("grep", { pattern }), /no regular expression/);
    for (const pattern of ["a\nb", "a\\nb"]) assert.match(await one.refusal("grep", { pattern }), /one line at a time/);
  });

  await t.test("a pattern that takes exponential time is stopped, and its file is named", async () => {
    await save("slow", { a: `${"a".repeat(100)}!`, b: "aaa" });
    const search = { path: "slow", pattern: "^(a+)+$" };
    const { matches, notSearched, nextCursor: cursor } = await one.call("grep", search);
    assert.equal(matches, 0);
    assert.match(JSON.stringify(notSearched), /nested repeats.*slow\/a/);
    assert.equal((await one.call("grep", { ...search, cursor })).text, "slow/b\n1:aaa\n");
  });

  await t.test("a range of lines is exact, says where it is cut, and allows no write", async () => {
    await save("r", { f: "one\r\ntwo\rtwo\nthree three\nfour", empty: "" });
    const read = (input: object) => one.call("read", { path: "r/f", ...input });
    const two = await read({ startLine: 2, endLine: 2 });
    assert.deepEqual([two.text, two.lineCount, two.partial, two.nextOffset], ["two\rtwo\n", 4, true, undefined]);
    assert.match(await one.refusal("write", { path: "r/f", text: "", etag: two.etag }), /not read all/);
    const lines = { startLine: 2, endLine: 3, limit: 16 };
    const cut = await read(lines);
    const rest = await read({ ...lines, offset: cut.nextOffset, etag: cut.etag });
    assert.deepEqual([cut.endLine, rest.startLine, rest.text, rest.nextOffset], [2, 3, "three three\n", undefined]);
    assert.equal((await read({ startLine: 4, endLine: 99 })).text, "four");
    assert.doesNotMatch((await read({ endLine: 1 })).etag, /^part:/);
    assert.equal((await read({ path: "r/empty", startLine: 1 })).lineCount, 0);
    assert.match(await one.refusal("read", { path: "r/f", startLine: 5 }), /has 4 lines/);
    assert.match(await one.refusal("read", { path: "r/f", startLine: 2, endLine: 1 }), /before startLine/);
  });

  await t.test("move, mkdir and delete replace nothing, and undo takes each back", async () => {
    const before = { a: "a", "d/b": "b\0", "d/e/c": "c" };
    await save("m", before);
    const { etag } = await one.call("read", { path: "m/a" });
    assert.match(await one.refusal("move", { path: "m/a", to: "m/d/b" }), /m\/d\/b exists already/);
    assert.match(await one.refusal("mkdir", { path: "m/a" }), /no directory/);
    assert.match(await one.refusal("delete", { path: "m/d" }), /give recursive/);
    await two.call("patch", replace("m/a", "a", "A"));
    assert.match(await one.refusal("delete", { path: "m/a", etag }), /changed since/);
    assert.match(await one.refusal("move", { path: "m/a", to: "m/x", etag }), /changed since/);
    await two.call("undo", { path: "m/a" });

    assert.equal((await one.call("mkdir", { path: "m/d" })).created, false);
    assert.equal((await one.call("mkdir", { path: "m/new/" })).created, true);
    await one.call("move", { path: "m/a", to: "m/new/" });
    await one.call("move", { path: "m/d", to: "m/moved" });
    await one.call("delete", { path: "m/moved/b" });
    assert.deepEqual(await filesOf("m"), { "new/a": "a", "moved/e/c": "c" });
    await one.call("delete", { path: "m/moved", recursive: true });
    assert.match(await two.refusal("undo", { path: "m/moved" }), /no change of yours/);
    assert.match(await one.refusal("undo", { path: "m/new" }), /cannot go back/);
    for (const path of ["m/moved", "m/moved/b", "m/d"]) await one.call("undo", { path });
    assert.equal((await one.call("undo", { path: "m/new/a" })).movedBackTo, "m/a");
    await one.call("undo", { path: "m/new" });
    assert.deepEqual([await filesOf("m"), (await readdir(at("m"))).sort()], [before, ["a", "d"]]);
  });

  await t.test("a transaction makes all changes or none, and a dry run only shows them", async () => {
    const before = { a: "é\r\nb\r\n", b: "b", c: "c", d: "d" };
    await save("tx", before);
    const { etag } = await one.call("read", { path: "tx/b" });
    const changes = {
      patch: [replace("tx/a", "b\n", "B\nC\n")],
      write: [{ path: "tx/b", text: "B", etag }],
      move: [{ path: "tx/c", to: "tx/C" }],
      delete: [{ path: "tx/d" }],
    };
    const { text } = await one.call("transaction", { ...changes, dryRun: true });
    assert.match(text, /^--- tx\/a.* é\r\n-b\r\n\+B\r\n\+C\r\n--- tx\/b.*-b\n.*move tx\/c to tx\/C\ndelete tx\/d\n$/s);
    const cut = await one.call("transaction", { ...changes, dryRun: true, limit: 50 });
    assert.match(await one.refusal("transaction", { ...changes, offset: cut.nextOffset }), /only with dryRun/);
    for (const [wrong, says] of [
      [{ patch: [replace("tx/a", "q", "")] }, /patch\[0\]: edits\[0\].oldText is not in the file/],
      [{ write: [{ path: "tx/b", text: "" }] }, /tx\/b exists already/],
      [{ write: [{ path: "tx/new.json", text: "{" }] }, /CONTENT_REJECTED/],
      [{ write: [{ path: "tx/new", text: "x".repeat(1024 * 1024) }] }, /more than 1.0 MiB/],
      [{ delete: [{ path: "tx/d", etag }] }, /tx\/d has changed since/],
      [{ patch: [{ ...replace("tx/a", "b", "B"), etag }] }, /tx\/a has changed since/],
      [{ delete: [{ path: "./tx/a" }] }, /tx\/a occurs twice/],
    ] as const)
      for (const dryRun of [true, false])
        assert.match(await one.refusal("transaction", { ...changes, ...wrong, dryRun }), says);
    assert.deepEqual(await filesOf("tx"), before);

    const made = await one.call("transaction", changes);
    const after = { a: "é\r\nB\r\nC\r\n", b: "B", C: "c" };
    assert.deepEqual(await filesOf("tx"), after);
    assert.match(await one.refusal("write", { path: "tx/a", text: "", etag: made.etag }), /not read all/);
    await one.call("write", { path: "tx/b", text: "again", etag: made.etag });
    await one.call("undo", { path: "tx/b" });
    await two.call("patch", replace("tx/b", "B", "mine"));
    assert.match(await one.refusal("undo", { path: "tx/a", whole: true }), /partly.*tx\/b: agent=two changed/s);
    assert.deepEqual(await filesOf("tx"), { ...after, b: "mine" });
    const undone = await one.call("undo", { path: "tx/a", whole: true, partly: true });
    assert.deepEqual([undone.complete, await filesOf("tx")], [false, { ...before, b: "mine" }]);
  });

  await t.test("transactions that race for the same files all arrive", async () => {
    await save("race", { a: "012345", b: "012345" });
    const digits = [..."012345"];
    const patchOf = (digit: string) => ["race/a", "race/b"].map((path) => replace(path, digit, "x"));
    await Promise.all(digits.map((digit, at) => (at % 2 ? one : two).call("transaction", { patch: patchOf(digit) })));
    assert.deepEqual(await filesOf("race"), { a: "xxxxxx", b: "xxxxxx" });
  });

  await t.test(
    "a restore returns to a snapshot, and takes back changes of others only when it names them",
    async () => {
      const before = { a: "a", "d/b": "b", "e/f": "f", gone: "gone", shared: "1 2" };
      await save("w", before);
      const { snapshot, expireTime } = await one.call("snapshot", { path: "w", name: "start" });
      assert.ok(Math.abs(Date.parse(expireTime) - Date.now() - 24 * 3_600_000) < 600_000);
      assert.match(await one.refusal("snapshot", { path: "w", name: "start" }), /exists already/);
      assert.equal((await two.call("snapshots", { path: "w" })).snapshots[0].snapshot, snapshot);
      const { labels } = (await two.call("snapshots", { path: "w" })).snapshots[0];
      const withLabel = async (label: string) => (await two.call("snapshots", { path: "w", label })).snapshots.length;
      assert.deepEqual([await withLabel(`agent=${labels.agent}`), await withLabel("agent=nobody")], [1, 0]);
      await one.call("transaction", { patch: [replace("w/a", "a", "A")], write: [{ path: "w/new/n", text: "n" }] });
      await one.call("move", { path: "w/d", to: "w/moved" });
      const own = await filesOf("w");
      assert.equal((await one.call("restore", { snapshot })).complete, true);
      assert.deepEqual([await filesOf("w"), (await readdir(at("w"))).includes("new")], [before, false]);
      await one.call("undo", { path: "w/a", whole: true });
      assert.deepEqual(await filesOf("w"), own);

      // The work of others: below a change of the agent, under another name, and in the place of a directory.
      await two.call("patch", replace("w/shared", "1", "two"));
      await one.call("patch", replace("w/shared", "2", "one"));
      await two.call("write", { path: "w/theirs", text: "t" });
      await one.call("move", { path: "w/theirs", to: "w/renamed" });
      await one.call("delete", { path: "w/e", recursive: true });
      await two.call("write", { path: "w/e", text: "e" });
      await save("w", { built: "x" });
      await rm(at("w/gone"));
      const mixed = await filesOf("w");
      const plan = await one.call("restore", { snapshot, dryRun: true });
      assert.deepEqual(plan.refusedFor, ["agent=two", "another program"]);
      assert.deepEqual(
        linesOf(plan.text).filter((line) => line.includes("changed by")),
        [
          "would delete w/built: changed by another program",
          "would replace w/e/: changed by agent=two",
          "would restore w/gone: changed by another program",
          "would delete w/renamed: changed by agent=two",
          "would replace w/shared: changed by agent=two",
        ],
      );
      const shell = { snapshot, alsoChangesOf: ["another program"] };
      assert.match(await one.refusal("restore", shell), /3 files.*w\/shared: changed by agent=two/s);
      assert.deepEqual(await filesOf("w"), mixed);
      await one.call("restore", { ...shell, exclude: ["shared", "renamed", "e"] });
      assert.deepEqual(await filesOf("w"), {
        a: "a",
        "d/b": "b",
        e: "e",
        gone: "gone",
        renamed: "t",
        shared: "two one",
      });
      await one.call("restore", { snapshot, alsoChangesOf: ["agent=two"] });
      assert.deepEqual(await filesOf("w"), before);
      await one.call("patch", replace("w/shared", "1", "again"));
      assert.equal((await one.call("restore", { snapshot, path: "w/shared" })).restored, 1);
    },
  );

  await t.test("no tool gets past a policy, a link or the root", async () => {
    const before = { open: "word", record: "r", "secret/key": "word" };
    await save("rights", before);
    const found = await one.call("grep", { path: "rights", pattern: "word" });
    assert.deepEqual([found.text, found.notSearched], ["rights/open\n1:word\n", undefined]);
    assert.equal((await one.call("glob", { pattern: "rights/**/*" })).text, "rights/open\nrights/record\n");
    await symlink("rights/secret", at("door"));
    for (const [path, says] of [
      ["rights/secret/key", /PERMISSION_DENIED/],
      ["door/key", /PATH_INVALID/],
      ["../key", /PATH_INVALID/],
      [".safefile/format", /PATH_INVALID/],
    ] as const)
      for (const [tool, input] of [
        ["grep", { path, pattern: "word" }],
        ["glob", { path, pattern: "*" }],
        ["mkdir", { path }],
        ["delete", { path }],
        ["move", { path, to: "out" }],
        ["move", { path: "rights/open", to: path }],
        ["transaction", { patch: [replace(path, "word", "")], dryRun: true }],
        ["snapshot", { path, name: "denied" }],
      ] as const)
        assert.match(await one.refusal(tool, input), says, `${tool} ${path}`);
    assert.match(await one.refusal("delete", { path: "rights", recursive: true }), /PERMISSION_DENIED/);
    const both = { delete: [{ path: "rights/open" }, { path: "rights/record" }] };
    assert.match(await one.refusal("transaction", both), /PERMISSION_DENIED/);
    assert.match(await one.refusal("delete", { path: "/", recursive: true }), /names no file/);
    assert.deepEqual(await filesOf("rights"), before);
  });
});
