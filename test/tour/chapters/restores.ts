import assert from "node:assert/strict";
import type { Chapter } from "../visit.js";

export const restores: Chapter = {
  "a tree that a script has wrecked is restored by a plan, and the restore is undone": async (visit) => {
    const { run, outside, shows } = visit;
    const sound = await outside("shop", "cp -a $SAMPLES/large/. .");
    await run("snapshot create shop before-the-script");
    const script = "chmod -R u+w sealed; rm -r lib sealed; : > video.bin; ln -sfn junk latest; echo junk > junk";
    const wrecked = await outside("shop", script);
    const plan = (await run("restore shop --tree --snapshot before-the-script --delete-extra --dry-run --json")).last;
    await shows("shop", wrecked);
    const { restoreId } = (await run(`apply-plan ${plan.restoreId} --no-watch --json`)).json;
    await run(`watch-restore ${restoreId}`);
    await shows("shop", sound);
    const { state, filesFailed, filesDeleted } = (await run(`restores ${restoreId} --json`)).json;
    assert.deepEqual([state, filesFailed, filesDeleted], ["succeeded", 0, 1]);
    await run(`undo --restore ${restoreId}`);
    await shows("shop", wrecked);
  },

  "a restore that waits for a lock is cancelled": async ({ run, shows, outside }) => {
    const { operationId } = (await run("put - drafts/plan --json", { stdin: "old\n" })).json;
    const tree = await outside("drafts", "echo new > plan");
    const { lockId } = (await run("lock drafts --tree --ttl 600 --json")).json;
    const { restoreId } = (await run(`restore drafts --tree --as-of-operation ${operationId} --no-watch --json`)).json;
    await run(`cancel-restore ${restoreId}`);
    await run(`watch-restore ${restoreId}`, { code: 1 });
    await run(`unlock ${lockId}`);
    assert.equal((await run("restores --json")).lines.find((job) => job.restoreId === restoreId).state, "cancelled");
    await shows("drafts", tree);
  },
};
