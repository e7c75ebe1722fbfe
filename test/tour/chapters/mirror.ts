import assert from "node:assert/strict";
import { readdir, readFile, rm } from "node:fs/promises";
import type { Chapter } from "../step-context.js";
import { treeAt } from "../tree.js";
import { BUSY } from "../writers.js";
import { UNREADABLE } from "./owners.js";

export const mirror: Chapter = {
  "the mirror catches up, verifies and is pruned": async ({ stage, admin }) => {
    for (let host = 0; host < stage.hostCount; host++) await admin("mirror wait");
    assert.equal((await admin("mirror status --json")).json.problem, "");
    assert.equal((await admin("mirror verify --all --json")).last.repaired, 0);
    await admin("mirror prune --yes");
    assert.equal((await admin("mirror verify --json")).last.repaired, 0);
  },

  "a mirror that has lost its packs gets them again, and says what nothing has captured": async (context) => {
    const { stage, admin, outside } = context;
    const packs = `${stage.home}/mirror/packs`;
    for (const name of await readdir(packs)) await rm(`${packs}/${name}`, { force: true });
    await outside("0-unseen", "echo new > file");
    const { uncaptured } = (await admin("mirror wait --json")).json;
    assert.ok(uncaptured.files > 0 || !uncaptured.isCounted, JSON.stringify(uncaptured));
    assert.equal((await admin("mirror verify --json")).last.repaired, 0);
  },

  "the drill rebuilds the volume from the mirror, and a replica serves it": async (context) => {
    const { stage, admin, server, shows, client } = context;
    await admin(`capture --exclude ${UNREADABLE}`);
    const journal = (await (await client()).readText(`${BUSY}/journal.log`)).text;
    await admin("mirror wait");
    const asOf = new Date().toISOString();
    const drill = (host: number) => `${stage.shares[host % stage.hostCount]}/drill`;
    await server(["rebuild", drill(1), "--from", stage.mirrorUrl, "--as-of", asOf], { host: 1 });
    const ignored = [".safefile", BUSY, UNREADABLE];
    await shows("../drill", await treeAt(stage.root(0), ignored), ignored);
    assert.ok((await readFile(`${drill(1)}/${BUSY}/journal.log`, "utf8")).startsWith(journal));
    assert.match((await server(["repair", drill(0), "--dry-run"], { host: 0 })).stdout, /Nothing is lost/);

    const replica = await stage.startReplica({ volume: drill(0), main: "services/server/main.js" });
    const reader = await stage.client("alice", replica);
    assert.equal(Buffer.from((await reader.readRevision("wiki/page", 1)).bytes).toString(), "first\n");
    await stage.stop(replica);
  },
};
