import assert from "node:assert/strict";
import { mkdir, readdir, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { Client, type VersionNegotiationMode } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";
import { MAIN, NODE } from "../support/cli.js";
import { served } from "./served.js";

type Service = Awaited<ReturnType<typeof served>>;

/** Starts `safefile mcp` as the host of an agent does. */
async function agentAt({ cleanup, address }: Service, flags: string[], mode: VersionNegotiationMode = "legacy") {
  const host = new Client({ name: "test", version: "1" }, { versionNegotiation: { mode } });
  cleanup.defer(() => host.close());
  await host.connect(new StdioClientTransport({ command: NODE, args: [MAIN, "mcp", "--address", address, ...flags] }));
  const send = async (name: string, input: Record<string, unknown>, shouldFail: boolean) => {
    const { content, isError = false } = await host.callTool({ name, arguments: input });
    const [first = "", text] = content.map((block) => (block.type === "text" ? block.text : ""));
    assert.equal(isError, shouldFail, first);
    return { first, text };
  };
  const call = async (name: string, input: Record<string, unknown>) => {
    const { first, text } = await send(name, input, false);
    return { ...JSON.parse(first), text };
  };
  const refusal = async (name: string, input: Record<string, unknown>) => (await send(name, input, true)).first;
  return { host, call, refusal };
}

const replace = (path: string, oldText: string, newText: string) => ({ path, edits: [{ oldText, newText }] });

test("two agents on one volume, one for each generation of the protocol", { timeout: 600_000 }, async (t) => {
  const service = await served(t);
  const { volume, text, replica } = service;
  const [one, two] = await Promise.all([
    agentAt(service, ["--agent", "one"]),
    agentAt(service, ["--agent", "two"], { pin: "2026-07-28" }),
  ]);
  const save = (name: string, content: string | Buffer) => writeFile(path.join(volume, name), content);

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
    const told = [patched, stale, blind, await one.call("history", { path: "w" }), await one.call("list", {})];
    assert.ok(!JSON.stringify(told).includes(now.etag));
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
    const whole = `x${"😀".repeat(30_000)}`;
    await save("long", whole);
    const first = await one.call("read", { path: "long" });
    const next = { path: "long", offset: first.nextOffset, etag: first.etag };
    const second = await one.call("read", next);
    assert.deepEqual([first.partial, first.text.endsWith("😀"), second.nextOffset], [true, true, undefined]);
    assert.equal(first.text + second.text, whole);
    await two.call("patch", replace("long", "x", "y"));
    assert.match(await one.refusal("read", next), /has changed/);
  });

  await t.test("list and search go over pages, and name what they leave out", async () => {
    await mkdir(path.join(volume, "many"));
    for (let at = 0; at < 250; at++) await save(`many/${at}.txt`, "");
    for (const name of ["Über.md", "x.md.bak", "e\u0301"]) await save(`many/${name}`, "");
    const first = await one.call("list", { path: "many" });
    const second = await one.call("list", { path: "many", cursor: first.nextCursor });
    assert.deepEqual([first.entries.length + second.entries.length, second.leftOut.length], [252, 1]);
    for (const pattern of ["u\u0308ber", "*.MD", "many/**/*.md"]) {
      const { entries } = await one.call("search", { pattern });
      assert.deepEqual(
        entries.map(({ path }: { path: string }) => path),
        ["many/Über.md"],
      );
    }
  });

  await t.test("--read-only offers no change", async () => {
    const { host, call } = await agentAt(service, ["--agent", "reader", "--read-only"]);
    assert.deepEqual(
      (await host.listTools()).tools.map(({ name }) => name),
      ["read", "list", "search", "history", "diff"],
    );
    await assert.rejects(call("write", { path: "r", text: "" }), /not found/);
    assert.equal((await two.host.listTools()).tools.length, 8);
  });

  await t.test("the server needs a name, and ends with stdin", async () => {
    assert.equal((await service.run("mcp")).code, 2);
    assert.deepEqual(await service.run("mcp", "--agent", "one"), { code: 0, stdout: "", stderr: "" });
  });

  await t.test("without a replica a tool fails, and the server goes on", async () => {
    await replica.kill();
    for (const name of ["read", "history"]) assert.match(await one.refusal(name, { path: "w" }), /No Safefile replica/);
  });
});
