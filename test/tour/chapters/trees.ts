import assert from "node:assert/strict";
import { lstat } from "node:fs/promises";
import type { Chapter } from "../step-context.js";
import { assertSameTree, link, NOTHING, transferred } from "../tree.js";

export const trees: Chapter = {
  "a tree is uploaded, downloaded and kept in sync": async ({ run, shell, shows, localTree }) => {
    await shell("cp -a ../large site");
    const first = transferred(await localTree("site"));
    await run("put -r site site --links --keep-times");
    await shows("site", first);
    await run("get -r site copy --links");
    assertSameTree(await localTree("copy"), first, "the download");

    await shell("cd site; echo more >> index.html; rm -r docs; chmod 700 run.sh; ln -sfn run.sh latest; echo x > docs");
    const { operationIds } = (await run("sync site site --delete --json")).last;
    await shows("site", await localTree("site"));
    assert.deepEqual((await run("sync site site --delete --json")).last.operationIds, []);
    await run(`undo --operation ${operationIds[0]}`);
    await shows("site", first);
  },

  "sync puts back what a program of another host has renamed": async ({ run, shell, outside, shows, localTree }) => {
    await shell("mkdir -p handbook/full handbook/empty; echo a > handbook/a; echo b > handbook/full/b");
    await run("sync handbook handbook");
    await outside("handbook", "for name in *; do mv $name $name.old; done");
    await run("sync handbook handbook --delete");
    await shows("handbook", await localTree("handbook"));
  },

  "releases are deployed and switched back": async ({ run, shell, shows, localTree }) => {
    await shell("cp -a ../small app");
    const first = await localTree("app");
    await run("deploy app www");
    await shell("echo second > app/index.html");
    await run("deploy app www");
    await shows("www", link("www.releases/2"));
    await shows("www.releases/2", await localTree("app"));
    await run("releases www --back");
    await shows("www", link("www.releases/1"));
    await shows("www.releases/1", first);
    assert.match((await run("releases www")).stdout, /^1 .* current {2}by token:alice$/m);
    await run("snapshot create www served");
    await run("releases www --to 2");
    assert.equal((await run("cat www/index.html")).stdout, "second\n");
    await run("restore www --tree --snapshot served");
    await shows("www", link("www.releases/1"));
    await run("snapshot delete served");
  },

  "a tree is copied, moved and deleted, at once and in batches": async ({ run, shows, localTree }) => {
    const tree = await localTree("../small");
    await run("sync ../small projects/a");
    await run("cp -r projects/a projects/b");
    await run("mv projects/b projects/c");
    await shows("projects/c", tree);
    const { jobId } = (await run("mv projects/c projects/d --in-batches --no-watch --json")).last;
    await run(`jobs watch ${jobId}`);
    assert.equal((await run(`jobs list ${jobId} --json`)).json.state, "succeeded");
    await shows("projects/d", tree);
    await run("rm -r projects/d");
    for (const name of ["b", "c", "d"]) await shows(`projects/${name}`, NOTHING);
    await shows("projects/a", tree);
  },

  "a moved file stays the same file, and a pipe blocks nothing": async ({ run, outside, onMounts, stage }) => {
    await outside("running", "mkdir logs; echo first > logs/log; mkfifo logs/pipe", ["logs/pipe"]);
    const inodes = new Map<string, bigint>();
    const inodeOf = async (path: string) => (await lstat(path, { bigint: true })).ino;
    await onMounts("running", async (top) => void inodes.set(top, await inodeOf(`${top}/logs/log`)));
    assert.match((await run("cp -r running/logs running/copy")).stderr, /logs\/pipe .* was not copied/);
    await run("mv running/logs running/old");
    const { stderr } = await run("mv running/old/log running/old/log.1");
    const isCopy = /log\.1 is a copy .* would still find that file at its old path/.test(stderr);
    assert.ok(!isCopy || stage.cell.keepsOldNames, stderr);
    await onMounts("running", async (top) => {
      if (!isCopy) assert.equal(await inodeOf(`${top}/old/log.1`), inodes.get(top));
      assert.ok((await lstat(`${top}/old/pipe`)).isFIFO());
    });
    await run("rm -r running");
  },

  "a living tree is synced, with the exclude file of rsync": async ({ run, shell }) => {
    await shell("mkdir -p disk/lost+found; seq 9999 > disk/log; echo x > disk/.env; printf -- '- .env\\r\\n' > rules");
    const growing = shell("for n in $(seq 40); do echo $n >> disk/log; sleep 0.02; done");
    await run("sync disk living --exclude-from rules");
    await growing;
    assert.equal((await run("ls living")).stdout, "log\n");
  },

  "a job in batches that waits for a lock is cancelled": async ({ run, shows, outside }) => {
    const tree = await outside("kept", "echo kept > file");
    const { lockId } = (await run("lock kept --tree --ttl 600 --json")).json;
    const { jobId } = (await run("rm -r kept --in-batches --no-watch --json")).last;
    await run(`jobs cancel ${jobId}`);
    await run(`jobs watch ${jobId}`, { code: 1 });
    await run(`unlock ${lockId}`);
    assert.equal((await run("jobs list --json")).lines.find((job) => job.jobId === jobId).state, "cancelled");
    await shows("kept", tree);
  },
};
