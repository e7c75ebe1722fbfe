import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { ODD_NAME } from "../samples.js";
import type { Chapter } from "../step-context.js";
import { assertSameTree, directory, file, link } from "../tree.js";

export const files: Chapter = {
  "a file is written, edited and moved, while a colleague watches": async ({ run, shows, watching }) => {
    await run("mkdir notes --mode 750");
    const watch = await watching("watch notes -r --json", {}, async (watch) => {
      await run("put - notes/a.txt --if-revision 0", { stdin: "one\n" });
      await run("append notes/a.txt", { stdin: "two\n" });
      await run("patch notes/a.txt --edit 0:3:ONE --if-revision 2");
      await run("put - notes/a.txt --if-revision 2", { stdin: "too late\n", code: 4 });
      await run("edit notes/a.txt", { env: { EDITOR: "sed -i s/two/TWO/" } });
      await run("chmod 444 notes/a.txt");
      await run("attr notes/a.txt --set reviewed=yes --mtime 2020-02-02T02:02:02Z");
      await watch.prints(/"revision":6\b/);
    });
    const changes = watch.lines.filter(({ event }) => event === "change");
    assert.deepEqual(new Set(changes.map(({ revision }) => revision)), new Set([1, 2, 3, 4, 5, 6]));
    await shows("notes/a.txt", file("ONE\nTWO\n", 0o444));

    await run(["mv", "notes/a.txt", `notes/${ODD_NAME}`]);
    const { mode, updateTime, xattrs } = (await run(["stat", `notes/${ODD_NAME}`, "--json"])).json;
    assert.deepEqual([mode, updateTime, xattrs], ["0444", "2020-02-02T02:02:02.000Z", { reviewed: "yes" }]);
    await run("cat notes/a.txt", { code: 3 });
    await run(["cp", `notes/${ODD_NAME}`, "notes/copy.txt"]);
    await run("ln -s gone notes/current");
    await run("ln -s copy.txt notes/current");
    const edited = file("ONE\nTWO\n", 0o444);
    await shows("notes", { ".": directory(0o750), [ODD_NAME]: edited, "copy.txt": edited, current: link("copy.txt") });
  },

  "a certificate and its key are changed together, and read together": async ({ client, changedByClient }) => {
    const paths = ["pair/certificate", "pair/key", "pair/chain"];
    await (await client()).transaction((tx) => tx.write("pair/certificate", "public").write("pair/key", "private"));
    changedByClient();
    const reader = await client();
    for (const state of [await reader.readFiles(paths), await reader.readTree("pair")])
      assert.deepEqual(
        paths.map((path) => state.text(path)),
        ["public", "private", undefined],
      );
  },

  "a large file goes in through one replica and out through the other": async ({ run, shows, local, localTree }) => {
    const video = await readFile(`${local}/../large/video.bin`);
    await run("put ../large/video.bin media/video.bin");
    await run("append media/video.bin", { stdin: "credits" });
    await run("get media/video.bin first.bin --revision 1");
    await run("get media/video.bin second.bin");
    // A download that fails harms no local file.
    await run("get media/video.bin first.bin --revision 9", { code: 3 });
    const longer = file(Buffer.concat([video, Buffer.from("credits")]));
    assertSameTree(await localTree("."), { ".": directory(), "first.bin": file(video), "second.bin": longer }, local);
    await shows("media/video.bin", longer);
  },

  "a transaction makes all its changes or none": async ({ run, shows, client, changedByClient }) => {
    const writes = ["a", "b", "c"].map((name) => ({ path: `config/${name}`, data: `${name}\n` }));
    for await (const { error } of (await client()).writeMany(writes)) assert.equal(error, undefined);
    changedByClient();
    const steps = (ifRevision: number) =>
      JSON.stringify([
        { action: "write", path: "config/a", text: "new\n", mode: "0600" },
        { action: "move", path: "config/b", target: "config/moved" },
        { action: "remove", path: "config/c", ifRevision },
      ]);
    await run("tx -", { stdin: steps(7), code: 4 });
    await shows("config", { ".": directory(), a: file("a\n"), b: file("b\n"), c: file("c\n") });
    await run("tx -", { stdin: steps(1) });
    await shows("config", { ".": directory(), a: file("new\n", 0o600), moved: file("b\n") });
  },

  "a name that a Mac has written is listed by its spelling, and adopted": async ({ run, outside, shows }) => {
    const decomposed = "inbox/cafe\u0301.txt";
    await outside("inbox", `echo menu > ../${decomposed}`);
    assert.equal((await run("ls inbox")).stdout, "cafe�CC81�.txt\n");
    await run(["adopt", decomposed]);
    assert.equal((await run("ls inbox")).stdout, "caf\u00e9.txt\n");
    await shows("inbox", { ".": directory(), "caf\u00e9.txt": file("menu\n") });
  },
};
