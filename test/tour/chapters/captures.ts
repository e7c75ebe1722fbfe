import assert from "node:assert/strict";
import { CaptureState } from "@safefile/client";
import type { Chapter } from "../visit.js";

export const captures: Chapter = {
  "a capture protects what other programs have written": async ({ run, outside, shows }) => {
    const tree = await outside("team", "cp -a $SAMPLES/large/. .");
    await run("status team --check", { code: 8 });
    const { captureId } = (await run("capture team --no-watch --json")).last;
    await run(`watch-capture ${captureId}`);
    assert.equal((await run(`captures ${captureId} --json`)).json.entriesNew, Object.keys(tree).length);
    await run("status team --check");
    await shows("team", tree);

    await outside("team", "echo more >> index.html; rm run.sh; echo new > new.txt");
    const { lines } = await run("status team --json");
    assert.deepEqual(lines.flatMap(({ state, path }) => (path ? `${state} ${path}` : [])).sort(), [
      "changed team/index.html",
      "deleted team/run.sh",
      "unprotected team/new.txt",
    ]);
    const { entriesNew, entriesChanged, entriesDeleted } = (await run("capture team --json")).last;
    assert.deepEqual([entriesNew, entriesChanged, entriesDeleted], [1, 1, 1]);
    await run("undelete team/run.sh");
    await run("rollback team/index.html 1");
    await run("rm team/new.txt");
    await shows("team", tree);
  },

  "a schedule captures by itself": async ({ run, admin, outside, client, until }) => {
    await outside("drop", "echo dropped > file");
    await admin("capture drop --every 1h");
    const { captures } = await client();
    const state = async () => (await captures.schedules())[0]?.lastCapture?.progress?.state;
    await until("the first capture has succeeded", async () => (await state()) === CaptureState.SUCCEEDED);
    assert.equal((await run("schedules --json")).last.path, "drop");
    assert.equal((await run("cat drop/file --revision 1")).stdout, "dropped\n");
    await admin("unschedule drop");
    assert.deepEqual(await captures.schedules(), []);
  },

  "a capture is cancelled, and the next one does the rest": async ({ run, outside, client }) => {
    await outside("spool", "echo waiting > file");
    // The lock holds the capture up for three seconds. On a slow machine it has left the file out by then.
    const { lockId } = (await run("lock spool/file --ttl 600 --json")).json;
    const { captureId } = await (await client()).captures.start("spool");
    await run(`cancel-capture ${captureId}`);
    await run(`unlock ${lockId}`);
    await run("capture spool");
    assert.deepEqual((await run("captures --active --json")).lines, []);
    assert.equal((await run("cat spool/file --revision 1")).stdout, "waiting\n");
  },
};
