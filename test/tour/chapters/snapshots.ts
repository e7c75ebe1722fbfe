/**
 * Snapshots and purges rewrite the store, so they come in rounds: each replica meets what the other has just replaced.
 */

import assert from "node:assert/strict";
import type { Chapter } from "../step-context.js";
import { NOTHING } from "../tree.js";

const ROUNDS = 4;

export const snapshots: Chapter = {
  "the replicas take snapshots in turn, and each restores that of the other": async (context) => {
    const { run, outside, shows, client } = context;
    await outside("db", "cp -a $SAMPLES/small/docs $SAMPLES/small/index.html .");
    for (let round = 0; round < ROUNDS; round++) {
      const tree = await outside("db", `echo ${round} >> index.html`);
      await run(`snapshot create db db-${round}`, { host: round });
      await run(`restore db --tree --snapshot db-${round} --to db-copies/${round}`);
      await shows(`db-copies/${round}`, tree);
    }
    assert.equal((await run("diff db --from db-0 --to db-1")).stdout, "M index.html\n");
    assert.equal((await (await client()).snapshots.get("db-2")).path, "db");
    await run("snapshot delete db-0 db-2");
    const { lines } = await run("snapshot list db --json");
    assert.deepEqual(
      lines.map(({ name }) => name),
      ["db-1", "db-3"],
    );
    assert.equal((await run("cat db/index.html --snapshot db-1")).stdout, "index.html\n0\n1\n");
  },

  "the replicas purge in turn what the other has written": async ({ run, admin, client, shows, changedByClient }) => {
    for (let round = 0; round < ROUNDS; round++) {
      const path = `leaks/${round}.env`;
      const other = await client("alice", round + 1);
      await other.write(path, `PASSWORD=${round}\n`);
      await other.remove(path);
      changedByClient();
      const { revisionsRemoved, pathsForgotten } = (await admin(`purge ${path} --yes --json`, { host: round })).last;
      assert.deepEqual([revisionsRemoved, pathsForgotten], [2, 1]);
      await run(`cat ${path} --revision 1`, { code: 3 });
      await shows(path, NOTHING);
    }
  },
};
