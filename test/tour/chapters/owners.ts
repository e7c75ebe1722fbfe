import assert from "node:assert/strict";
import { chmod, chown, lstat } from "node:fs/promises";
import { IS_ROOT } from "../../support/ordinary-user.js";
import type { Chapter } from "../step-context.js";
import { directory, file, NOTHING } from "../tree.js";

/** It stays until the tour ends, so that all later work on the whole volume meets it. Only root can read it. */
export const UNREADABLE = "homes/closed";

/** Users that need not exist. */
const OWNERS = { "bob.txt": 4001, "carol.txt": 4002 };

export const owners: Chapter = {
  "read-only directories are changed, moved, deleted and restored": async ({ run, outside, shows }) => {
    const tree = await outside("vault/a", "cp -a $SAMPLES/small/. .");
    await run("snapshot create vault sealed");
    await run("restore vault/a --tree --snapshot sealed --to vault-copy");
    await shows("vault-copy", tree);
    const { stderr } = await run("put - vault/a/sealed/new.txt", { stdin: "refused\n", code: 1 });
    assert.match(stderr, /vault\/a\/sealed/);
    await run("mv vault/a/sealed/record.txt vault/a/sealed/inner/");
    await run("rm vault/a/sealed/inner/deep.txt");
    const { "sealed/inner/deep.txt": _deleted, "sealed/record.txt": moved = "", ...rest } = tree;
    await shows("vault/a", { ...rest, "sealed/inner/record.txt": moved });
    await run("restore vault --tree --snapshot sealed --delete-extra");
    await shows("vault/a", tree);
    await run("mv vault/a vault/b");
    await run("cp -r vault/b vault/c");
    await shows("vault/c", tree);
    await run("rm -r vault/b");
    await shows("vault/b", NOTHING);
    await run("restore vault --tree --snapshot sealed --delete-extra");
    await shows("vault/a", tree);
    await shows("vault/c", NOTHING);
  },

  "a sync works in read-only directories": async ({ run, outside, shell, shows, localTree }) => {
    await outside("modules", "cp -a $SAMPLES/small/. .");
    await shell("cp -a ../small new; cd new; chmod -R u+w sealed; rm -r sealed/inner; echo new > sealed/new.txt");
    await shell("chmod 555 new/sealed");
    await run("sync new modules --delete");
    await shows("modules", await localTree("new"));
  },

  "files of several owners are restored": async (context) => {
    const { stage, run, outside, shows, onMounts, changedByClient } = context;
    const tree = await outside("shared", "echo bob > bob.txt; echo carol > carol.txt");
    const assertOwners = (ownerOf: (uid: number) => number | undefined) =>
      onMounts("shared", async (top) => {
        for (const [name, uid] of Object.entries(OWNERS))
          assert.equal((await lstat(`${top}/${name}`)).uid, ownerOf(uid));
      });
    if (IS_ROOT) {
      for (const [name, uid] of Object.entries(OWNERS)) await chown(`${stage.root(0)}/shared/${name}`, uid, uid);
      changedByClient();
      await assertOwners((uid) => uid);
    }
    await run("snapshot create shared owned");
    await run("put - shared/bob.txt", { stdin: "other\n" });
    await run("rm shared/carol.txt");
    const { ownersNotKept = 0 } = (await run("restore shared --tree --snapshot owned --json")).last;
    assert.equal(ownersNotKept, IS_ROOT ? 2 : 0);
    await shows("shared", tree);
    await assertOwners(() => stage.uid);
  },

  "an unreadable directory costs only itself": async ({ stage, run, outside, shows }) => {
    const ignored = ["closed"];
    const script = "mkdir closed open; echo secret > closed/diary; echo a > a.txt; echo z > open/z.txt";
    const tree = await outside("homes", script, ignored);
    if (IS_ROOT) await chown(`${stage.root(0)}/${UNREADABLE}`, OWNERS["bob.txt"], OWNERS["bob.txt"]);
    await chmod(`${stage.root(0)}/${UNREADABLE}`, 0);
    await outside("homes", "true", ignored);
    const inPart = async (words: string) => {
      const done = await run(words, { code: 7 });
      assert.match(done.stdout + done.stderr, /closed/);
      return done;
    };
    assert.match((await inPart("ls -r homes")).stdout, /open\/z\.txt/);
    await inPart("snapshot create homes homes");
    await outside("homes", "rm -r a.txt open", ignored);
    await inPart("restore homes --tree --snapshot homes");
    await shows("homes", tree, ignored);
    await shows("homes/open", { ".": directory(), "z.txt": file("z\n") });
  },
};
