import assert from "node:assert/strict";
import { mkdir, readdir, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { agentAt, replace } from "./agent.js";
import { served } from "./served.js";

test("two agents on one volume, one for each generation of the protocol", { timeout: 600_000 }, async (t) => {
  const service = await served(t);
  const { volume, text, replica } = service;
  const [one, two] = await Promise.all([
    agentAt(service, ["--agent", "one"]),
    agentAt(service, ["--agent", "two"], { pin: "2026-07-28" }),
  ]);
  const save = (name: string, content: string | Buffer) => writeFile(path.join(volume, name), content);
  /** All answers of a tool that has a cursor. Each must fit into a part. */
  async function pagesOf(name: string, input: object) {
    const pages = [await one.call(name, { ...input })];
    while (pages.at(-1).nextCursor) pages.push(await one.call(name, { ...input, cursor: pages.at(-1).nextCursor }));
    for (const page of pages) assert.ok(Buffer.byteLength(JSON.stringify(page)) <= 9_000);
    return pages;
  }

  await t.test("a person takes back all that one agent did, and nothing else", async () => {
    await save("plan", "a\nb\n");
    await one.call("patch", replace("plan", "a", "A"));
    await one.call("patch", replace("plan", "b", "B"));
    await one.call("undo", { path: "plan" });
    await one.call("write", { path: "junk", text: "x" });
    await two.call("write", { path: "good", text: "y" });
    assert.equal((await service.run("undo", "--label", "agent=one", "--since", "1h")).code, 0);
    assert.deepEqual((await readdir(volume)).sort(), [".safefile", "good", "plan"]);
    assert.equal(await text("plan"), "a\nb\n");
  });

  await t.test("a write replaces only what the agent has read, and only a read tells the etag", async () => {
    const { etag } = await one.call("write", { path: "w", text: "one" });
    const patched = await two.call("patch", replace("w", "one", "one two"));
    const stale = await one.refusal("write", { path: "w", text: "lost", etag });
    const blind = await one.refusal("write", { path: "w", text: "lost" });
    assert.match(stale, /changed since you read it/);
    assert.match(blind, /exists already/);
    assert.match(await one.refusal("patch", { ...replace("w", "one", "lost"), etag }), /changed since/);
    assert.match(await one.refusal("patch", { ...replace("w", "one", "lost"), eTag: etag }), /eTag/);
    const now = await one.call("read", { path: "w" });
    const reported = [patched, stale, blind, await one.call("history", { path: "w" }), await one.call("list", {})];
    assert.ok(!JSON.stringify(reported).includes(now.etag));
    await one.call("write", { path: "w", text: `${now.text} three`, etag: now.etag });
    assert.equal(await text("w"), "one two three");
  });

  await t.test("patches that race for one file all arrive", async () => {
    const items = Array.from({ length: 12 }, (_, at) => `é${at}:`);
    await save("race", items.map((item) => `${item} open\n`).join(""));
    await Promise.all(
      items.map((item, at) => (at % 2 ? one : two).call("patch", replace("race", `${item} open`, `${item} finished`))),
    );
    assert.equal(await text("race"), items.map((item) => `${item} finished\n`).join(""));
  });

  await t.test("history and diff show who changed what, and undo goes back through own changes only", async () => {
    const file = { path: "h" };
    await one.call("write", { ...file, text: "a\nb\n" });
    await one.call("patch", replace("h", "a", "A"));
    await two.call("patch", replace("h", "b", "B"));
    const newest = await one.call("history", { ...file, limit: 2 });
    const rest = await one.call("history", { ...file, cursor: newest.nextCursor });
    assert.deepEqual(
      [...newest.revisions, ...rest.revisions].map(({ labels }) => labels.agent),
      ["two", "one", "one"],
    );
    assert.equal(
      (await one.call("diff", { ...file, from: 2 })).text,
      "--- h\tr2\n+++ h\tnow\n@@ -1,2 +1,2 @@\n A\n-b\n+B\n",
    );
    assert.match(await one.refusal("undo", file), /agent=two changed it afterwards/);
    await two.call("undo", file);
    assert.match(await two.refusal("undo", file), /no change of yours/);
    await one.call("undo", file);
    assert.equal((await one.call("diff", { ...file, from: 1 })).identical, true);
    await one.call("undo", file);
    assert.match(await one.refusal("read", file), /PATH_NOT_FOUND/);
    assert.equal((await one.call("read", { ...file, revision: 3 })).text, "A\nB\n");
  });

  await t.test("a patch keeps BOM and CRLF, and unclear edits and other encodings are refused by name", async () => {
    await save("dos", "\ufeffaaa\r\nü\r\nz\r\n");
    await one.call("patch", {
      path: "dos",
      edits: [
        { oldText: "z", newText: "$&" },
        { oldText: "a\nü", newText: "a\nö\nü" },
      ],
    });
    assert.match(await one.refusal("patch", replace("dos", "aa", "")), /more than once/);
    assert.match(await one.refusal("patch", replace("dos", "q", "")), /not in the file/);
    assert.match(await one.refusal("patch", replace("dos", "ö", "\ud83d")), /surrogate/);
    const edits = ["ö\nü", "ü"].map((oldText) => ({ oldText, newText: "" }));
    assert.match(await one.refusal("patch", { path: "dos", edits }), /overlaps/);
    assert.equal(await text("dos"), "\ufeffaaa\r\nö\r\nü\r\n$&\r\n");
    const large = "x".repeat(4 * 1024 * 1024 + 1);
    for (const [content, says] of [
      [Buffer.from("\ufeffa", "utf16le"), /UTF-16/],
      [Buffer.from("ab", "utf16le"), /another encoding/],
      [Buffer.from("café", "latin1"), /Windows-1252/],
      [large, /larger than 4.0 MiB/],
    ] as const) {
      await save("other", content);
      assert.match(await one.refusal("read", { path: "other" }), says);
    }
    assert.match(await one.refusal("write", { path: "large", text: large }), /larger than/);
    for (const path of ["a/../dos", ".safefile/format"])
      assert.match(await one.refusal("read", { path }), /PATH_INVALID/);
  });

  await t.test("a long file comes in parts of one content, with no character cut in two", async () => {
    const whole = `x${"😀".repeat(3_000)}`;
    await save("long", whole);
    const first = await one.call("read", { path: "long" });
    const next = { path: "long", offset: first.nextOffset, etag: first.etag };
    const second = await one.call("read", next);
    assert.deepEqual([first.partial, first.text.endsWith("😀"), second.nextOffset], [true, true, undefined]);
    assert.equal(first.text + second.text, whole);
    await two.call("patch", replace("long", "x", "y"));
    assert.match(await one.refusal("read", next), /has changed/);
  });

  await t.test("write refuses a file until every part of it was read, also after a patch or a restart", async () => {
    const whole = Array.from({ length: 1_500 }, (_, at) => `${at} 日本語\n`).join("");
    await save("parts", whole);
    const file = { path: "parts" };
    const first = await one.call("read", file);
    assert.ok(Buffer.byteLength(JSON.stringify(first)) < 10 * 1024 && first.text.endsWith("\n"));
    const cut = { ...file, text: first.text, etag: first.etag };
    assert.match(await one.refusal("write", cut), new RegExp(`not read all .* offset ${first.nextOffset} `));
    // The other server has never seen this etag, like one that was started again.
    assert.match(await two.refusal("write", cut), /not read all/);
    const last = await one.call("read", { ...file, offset: first.length - 5, etag: first.etag });
    assert.match(await one.refusal("write", { ...cut, etag: last.etag }), /not read all/);
    const patched = await one.call("patch", { ...replace("parts", "1499 ", "last "), etag: first.etag });
    assert.match(await one.refusal("write", { ...cut, etag: patched.etag }), /not read all/);
    assert.equal(await text("parts"), whole.replace("1499 ", "last "));

    let part = await one.call("read", file);
    const { etag } = part;
    let read = part.text;
    while (part.nextOffset) {
      part = await one.call("read", { ...file, offset: part.nextOffset, etag });
      read += part.text;
    }
    assert.doesNotMatch(part.etag, /^part:/);
    await one.call("write", { ...file, text: `title\n${read}`, etag });
    assert.equal(await text("parts"), `title\n${whole.replace("1499 ", "last ")}`);
    assert.equal((await two.call("read", { ...file, limit: 50_000 })).partial, undefined);
    assert.ok((await one.call("diff", { ...file, from: 0, limit: 100 })).text.length <= 100);
  });

  await t.test("the etag of one file replaces no other file of the same transaction", async () => {
    await service.client.transaction((tx) => tx.write("tx/a", Buffer.from("a")).write("tx/b", Buffer.from("b")));
    const { etag } = await one.call("read", { path: "tx/a" });
    assert.match(await one.refusal("write", { path: "tx/b", text: "lost", etag }), /not read all/);
    assert.equal(await text("tx/b"), "b");
  });

  await t.test("every optional argument takes null, and no empty argument drops a guard", async () => {
    const file = { path: "null" };
    const calls: Record<string, object> = {
      write: { ...file, text: "a\nb\n" },
      patch: replace("null", "a", "A"),
      read: file,
      list: {},
      search: { pattern: "null" },
      history: file,
      diff: { ...file, from: 1 },
      undo: file,
      glob: { pattern: "null" },
      grep: { pattern: "null" },
      mkdir: { path: "nulls" },
      move: { path: "nulls", to: "nils" },
      snapshot: { path: "null", name: "null" },
      snapshots: {},
      restore: { snapshot: "agent:one:null" },
      transaction: {},
      delete: { path: "tx/b" },
    };
    const { tools } = await one.host.listTools();
    assert.deepEqual(tools.map(({ name }) => name).sort(), Object.keys(calls).sort());
    for (const [name, input] of Object.entries(calls)) {
      const { properties = {}, required = [] } = tools.find((each) => each.name === name)!.inputSchema;
      const optional = Object.keys(properties).filter((key) => !required.includes(key));
      assert.deepEqual(required.toSorted(), Object.keys(input).sort(), name);
      for (const key of optional) assert.match(JSON.stringify(properties[key]), /"null"/, `${name}: ${key}`);
      const nulls = { ...Object.fromEntries(optional.map((key) => [key, null])), ...input };
      if (name === "transaction") assert.match(await one.refusal(name, nulls), /at least one change/);
      else await one.call(name, nulls);
    }
    assert.match(await one.refusal("write", { ...file, text: "lost", etag: null }), /exists already/);
    for (const etag of ["", " ", '""', "part:"]) {
      await one.refusal("write", { ...file, text: "lost", etag });
      await one.refusal("patch", { ...replace("null", "a", "lost"), etag });
      await one.refusal("read", { ...file, offset: 1, etag });
      await one.refusal("delete", { ...file, etag });
      await one.refusal("move", { ...file, to: "lost", etag });
      await one.refusal("transaction", { delete: [{ ...file, etag }] });
    }
    const { etag } = await one.call("read", file);
    await one.refusal("write", { ...file, text: null, etag });
    await one.refusal("patch", { ...file, edits: [{ oldText: "a", newText: null }] });
    await one.refusal("patch", replace("null", "", "lost"));
    for (const path of ["", "/", ".", null]) await one.refusal("undo", { path });
    assert.equal(await text("null"), "a\nb\n");
  });

  await t.test("write keeps line ends and the byte-order mark, unless it is told to be exact", async () => {
    await save("ends", "\ufeffa\r\nb\nc\r\n");
    const { etag } = await one.call("read", { path: "ends" });
    const kept = await one.call("write", { path: "ends", text: "a\nnew\nb\nC\n", etag });
    assert.equal(await text("ends"), "\ufeffa\r\nnew\r\nb\nC\r\n");
    await one.call("write", { path: "ends", text: "x\n", etag: kept.etag, exact: true });
    assert.equal(await text("ends"), "x\n");
  });

  await t.test("a path of the host makes no directories, and each tool says how paths are meant", async () => {
    await mkdir(path.join(volume, "team"));
    const before = await readdir(volume);
    const hosts = path.join(volume, "team/notes.md");
    for (const path of [hosts, `file://${hosts}`, "~/notes.md", "C:/data/notes.md", "C:\\data\\notes.md"])
      assert.match(await one.refusal("write", { path, text: "x" }), /relative to the root/, path);
    assert.match(await one.refusal("write", { path: "new/", text: "x" }), /names a directory/);
    assert.match(await one.refusal("mkdir", { path: hosts }), /relative to the root/);
    assert.match(await one.refusal("move", { path: "w", to: hosts }), /relative to the root/);
    assert.match(await one.refusal("transaction", { write: [{ path: hosts, text: "x" }] }), /relative to the root/);
    assert.deepEqual(await readdir(volume), before);
    const inputs = {
      read: {},
      history: {},
      list: {},
      search: { pattern: "n" },
      diff: { from: 0 },
      patch: replace("", "a", "b"),
      undo: {},
      glob: { pattern: "*" },
      grep: { pattern: "n" },
      delete: {},
      move: { to: "moved" },
    };
    for (const [name, input] of Object.entries(inputs))
      assert.match(await one.refusal(name, { ...input, path: hosts }), /relative to the root/, name);
    for (const path of ["/team/notes.txt", "/top.txt"]) await one.call("write", { path, text: "x" });
    assert.equal(await text("team/notes.txt"), "x");
  });

  await t.test("list and search go over pages, and name what they leave out", async () => {
    await mkdir(path.join(volume, "many"));
    for (let at = 0; at < 250; at++) await save(`many/${at}.txt`, "");
    for (const name of ["Über.md", "x.md.bak", ".nfs0001"]) await save(`many/${name}`, "");
    const pages = await pagesOf("list", { path: "many" });
    const paths = pages.flatMap(({ entries }) => entries.map(({ path }: { path: string }) => path));
    const leftOut = pages.flatMap((page) => page.leftOut ?? []);
    assert.deepEqual([paths.length, new Set(paths).size, leftOut.length], [252, 252, 1]);
    assert.equal(
      (await pagesOf("search", { path: "many", pattern: ".txt" })).flatMap(({ entries }) => entries).length,
      250,
    );
    for (const pattern of ["u\u0308ber", "*.MD", "many/**/*.md"]) {
      const { entries } = await one.call("search", { pattern });
      assert.deepEqual(
        entries.map(({ path }: { path: string }) => path),
        ["many/Über.md"],
      );
    }
  });

  await t.test("a long history comes in parts", async () => {
    const labels = { note: "x".repeat(250), more: "y".repeat(250) };
    for (let at = 0; at < 20; at++) await service.client.write("labelled", String(at), { labels });
    assert.equal((await pagesOf("history", { path: "labelled" })).flatMap(({ revisions }) => revisions).length, 20);
  });

  await t.test("an agent is led to a decomposed name, and makes no second file that looks the same", async () => {
    await save("cafe\u0301.md", "old");
    assert.match(await one.refusal("write", { path: "caf\u00e9.md", text: "new" }), /looks the same/);
    const [spelling] = /cafe\ufffd\w+\ufffd\.md/.exec(await one.refusal("read", { path: "caf\u00e9.md" })) ?? [];
    assert.equal((await one.call("read", { path: spelling })).text, "old");
  });

  await t.test("the tools leave .git alone unless the call names it", async () => {
    await mkdir(path.join(volume, "repo/sub/.git"), { recursive: true });
    for (const name of ["repo/a", "repo/sub/.git/HEAD"]) await save(name, "one");
    const { snapshot } = await one.call("snapshot", { path: "repo", name: "git" });
    await mkdir(path.join(volume, "repo/clone/.git"), { recursive: true });
    const names = ["repo/a", "repo/sub/.git/HEAD", "repo/sub/.git/commit", "repo/clone/.git/HEAD"];
    for (const name of names) await save(name, "two");
    const restore = { snapshot, alsoChangesOf: ["another program"] };
    assert.match(await one.refusal("restore", { ...restore, exclude: ["repo/a"] }), /write \/a,/);
    await one.call("restore", restore);
    assert.match(await one.refusal("delete", { path: "repo", recursive: true }), /repository repo\/clone\/\.git/);
    assert.deepEqual(await Promise.all(names.map((name) => text(name))), ["one", "two", "two", "two"]);
    assert.equal((await one.call("grep", { path: "repo", pattern: "two" })).matches, 0);
    assert.equal((await one.call("grep", { path: "repo/sub/.git", pattern: "two" })).matches, 2);
    assert.equal((await one.call("glob", { path: "repo", pattern: "**/.git/HEAD" })).matches, 2);
    await one.call("restore", { ...restore, path: "repo/sub/.git" });
    assert.deepEqual(await readdir(path.join(volume, "repo/sub/.git")), ["HEAD"]);
    await rm(path.join(volume, "repo/sub"), { recursive: true });
    await one.call("restore", { ...restore, path: "repo/sub" });
    assert.equal(await text("repo/sub/.git/HEAD"), "one");
  });

  await t.test("--read-only offers no change", async () => {
    const { host, call } = await agentAt(service, ["--agent", "reader", "--read-only"]);
    assert.deepEqual(
      (await host.listTools()).tools.map(({ name }) => name),
      ["read", "list", "search", "history", "diff", "glob", "grep", "snapshots"],
    );
    await assert.rejects(call("write", { path: "r", text: "" }), /not found/);
    assert.equal((await two.host.listTools()).tools.length, 17);
  });

  await t.test("the server needs a name, and ends with stdin", async () => {
    assert.equal((await service.run("mcp")).code, 2);
    assert.deepEqual(await service.run("mcp", "--agent", "one"), { code: 0, stdout: "", stderr: "" });
  });

  await t.test("without a replica a tool fails, and the server goes on", async () => {
    const brief = await agentAt(service, ["--agent", "brief", "--timeout", "2s"]);
    await replica.kill();
    for (const name of ["read", "history"])
      assert.match(await brief.refusal(name, { path: "w" }), /No Safefile replica/);
  });
});
