import assert from "node:assert/strict";
import type { Chapter } from "../step-context.js";

export const restores: Chapter = {
  "a tree that a script has wrecked is restored by a plan, and the restore is undone": async (context) => {
    const { run, outside, shows } = context;
    const sound = await outside("shop", "cp -a $SAMPLES/large/. .");
    await run("snapshot create shop before-the-script");
    const script = "chmod -R u+w sealed; rm -r lib sealed; : > video.bin; ln -sfn junk latest; echo junk > junk";
    const wrecked = await outside("shop", script);
    const plan = (await run("restore shop --tree --snapshot before-the-script --delete-extra --dry-run --json")).last;
    await shows("shop", wrecked);
    const { restoreId } = (await run(`apply-plan ${plan.restoreId} --no-watch --json`)).json;
    await run(`jobs watch ${restoreId}`);
    await shows("shop", sound);
    const { state, filesFailed, filesDeleted } = (await run(`jobs list ${restoreId} --json`)).json;
    assert.deepEqual([state, filesFailed, filesDeleted], ["succeeded", 0, 1]);
    await run(`undo --restore ${restoreId}`);
    await shows("shop", wrecked);
  },

  "directories are deleted together by their paths on the host, and one comes back by its name": async (context) => {
    const { run, outside, shows, stage } = context;
    await outside("chaff", "echo a > a");
    const tree = await outside("grain", "mkdir sub; echo b > sub/b");
    await run(["rm", "-r", ...["chaff", "grain"].map((name) => `${stage.root(0)}/${name}`)], { host: 0 });
    const { restoreId } = (await run("restore grain --keep-times --no-watch --json")).json;
    await run(`jobs watch ${restoreId}`);
    await shows("grain", tree);
    assert.match((await run("help restore")).stdout, /--revision/);
  },

  "a restore that waits for a lock is cancelled, and finished later": async ({ run, shows, outside }) => {
    const { operationId } = (await run("put - drafts/plan --json", { stdin: "old\n" })).json;
    const tree = await outside("drafts", "echo new > plan");
    const { lockId } = (await run("lock drafts --tree --ttl 600 --json")).json;
    const waiting = async (): Promise<string> =>
      (await run(`restore drafts --as-of-operation ${operationId} --no-watch --json`)).json.restoreId;
    const restoreId = await waiting();
    await run(`jobs cancel ${restoreId}`);
    await run(`jobs watch ${restoreId}`, { code: 1 });
    await run(`jobs cancel ${await waiting()}`);
    await run(`unlock ${lockId}`);
    assert.equal((await run("jobs list --json")).lines.find((job) => job.jobId === restoreId).state, "cancelled");
    await shows("drafts", tree);
    assert.equal((await run(`jobs finish ${restoreId} --json`)).last.filesRestored, 1);
  },
};
