import assert from "node:assert/strict";
import { lstat, mkdir, readdir, readFile, readlink, symlink, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { tempDir } from "../support/cli.js";
import { served } from "./served.js";

test("links on the command line", async (t) => {
  const { cleanup, client, run, volume } = await served(t);

  await t.test("ln -s makes and replaces a link, and ls, stat and log show where it leads", async () => {
    assert.equal((await run("ln", "v1", "site/current")).code, 2);
    assert.equal((await run("ln", "-s", "v1", "site/current")).stdout, "site/current -> v1 is revision 1\n");
    await client.link("site/current", "v\u001b2");
    assert.match((await run("ls", "-l", "site")).stdout, /^l 0777 +r2 \S+ current -> \$'v\\x1b2'\n$/);
    assert.match((await run("log", "site/current")).stdout, /^r2 .* link .*\nr1 .* link .* -> v1\n$/);
    const stat = JSON.parse((await run("stat", "site/current", "--json")).stdout) as Record<string, unknown>;
    assert.deepEqual([stat.type, stat.linkTarget, stat.revision], ["symlink", "v\u001b2", 2]);
    await client.write("site/file", Buffer.from("x"));
    assert.equal((await run("ln", "-sf", "current", "site/file")).code, 0);
    assert.equal(await readlink(`${volume}/site/file`), "current");
  });

  await t.test("get -r --links makes links, and writes through none that it has made or found", async () => {
    const [local, victim] = await Promise.all([tempDir(cleanup), tempDir(cleanup)]);
    const latin = Buffer.from("caf\xe9", "latin1");
    for (const name of ["tree/file", "tree/found/deep/file"]) await client.write(name, Buffer.from("x"));
    await client.link("tree/made", victim, { modifiedTime: new Date(1e12) });
    await client.link("tree/found/link", "x");
    await client.link("tree/latin", latin);
    await client.link("tree/taken", "x");
    await symlink(victim, `${local}/found`);
    await writeFile(`${local}/latin`, "an older file");
    await mkdir(`${local}/taken`);
    const { mode } = await lstat(victim);
    const first = await run("get", "-r", "--links", "-t", "tree", local);
    assert.deepEqual([first.code, first.stdout], [7, "1 file read, 2 links made, 2 left out; 1 B\n"], first.stderr);
    assert.deepEqual([await readlink(`${local}/made`), (await lstat(`${local}/made`)).mtimeMs], [victim, 1e12]);
    assert.deepEqual(
      [await readlink(`${local}/latin`, "buffer"), await readFile(`${local}/file`, "utf8")],
      [latin, "x"],
    );
    await client.remove("tree/made");
    await client.write("tree/made/file", Buffer.from("x"));
    const second = await run("get", "-r", "tree", local);
    assert.match(second.stderr, /tree\/made: left out with all below it: .* is a symbolic link/);
    assert.deepEqual([await readdir(victim), (await lstat(victim)).mode], [[], mode]);
  });
});
