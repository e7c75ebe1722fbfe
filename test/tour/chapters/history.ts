import assert from "node:assert/strict";
import type { Chapter } from "../step-context.js";
import { file } from "../tree.js";

export const history: Chapter = {
  "the past of a tree is read": async ({ run, client }) => {
    const { operationId } = (await run("put - wiki/page --json", { stdin: "first\n" })).json;
    await run("put - wiki/page --label ticket=7", { stdin: "second\n" });
    assert.match((await run("diff wiki/page")).stdout, /^-first\n\+second$/m);
    const { identity, labels } = await (await client()).getRevision("wiki/page", 2);
    assert.deepEqual([identity, labels], ["token:alice", { ticket: "7" }]);
    await run("rm wiki/page");
    assert.equal((await run("ls wiki --deleted")).stdout, "page\n");
    const then = `--as-of-operation ${operationId}`;
    assert.equal((await run(`cat wiki/page ${then}`)).stdout, "first\n");
    assert.equal((await run(`stat wiki/page ${then} --json`)).json.sizeBytes, 6);
    assert.equal((await run(`ls wiki ${then}`)).stdout, "page\n");
    const operations = (await run("log wiki --operations --json")).lines;
    assert.deepEqual(
      operations.map(({ kinds }) => kinds),
      [{ delete: 1 }, { write: 1 }, { write: 1 }],
    );
    const { liveFiles, revisionBytes } = (await run("du wiki --json")).last;
    assert.deepEqual([liveFiles, revisionBytes], [0, 13]);
  },

  "retention removes what no policy and no pin keeps": async ({ run, admin, client, shows, changedByClient }) => {
    const revisions = async () => (await run("log logs/app --json")).lines.map(({ revision }) => revision);
    const writer = await client();
    for (let number = 1; number <= 5; number++) await writer.write("logs/app", `${number}\n`);
    changedByClient();
    await run("pin logs/app 2");
    await admin("retention logs --keep-last 2");
    await admin("prune logs");
    assert.deepEqual(await revisions(), [5, 4, 2]);
    assert.equal((await admin("retention --json")).lines.find(({ path }) => path === "logs").keepLast, 2);
    await run("unpin logs/app 2");
    await admin("prune logs");
    assert.deepEqual(await revisions(), [5, 4]);
    await shows("logs/app", file("5\n"));
  },
};
