import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import test from "node:test";
import type { SafefileClient } from "@safefile/client";
import { plant } from "../../capture/engine/fixture.js";
import { all } from "../../support/all.js";
import { Cleanup } from "../../support/cleanup.js";
import { eventually } from "../../support/eventually.js";
import { mirrored, Origin } from "./origin.js";

const marked = async (client: SafefileClient) =>
  (await client.snapshots.list("")).flatMap(({ name, suspect }) => (suspect ? name : []));
const unresolved = (client: SafefileClient) => all(client.incidents({ unresolvedOnly: true }));

test("the marks of a closed alarm survive", async (t) => {
  const origin = await Origin.make(Cleanup.of(t));
  {
    await using served = await origin.serve();
    const { client } = served;
    const fill = (content: string) =>
      plant(`${origin.root}/tree`, Object.fromEntries(Array.from({ length: 10 }, (_, at) => [at, content])));
    fill("good");
    await client.snapshots.create("tree", "before");
    fill("\0\u0001 ruined");
    await client.snapshots.create("tree", "during");
    fill("good");
    await client.closeIncident((await unresolved(client)).find(({ alarm }) => alarm)!.incidentId);
    await client.snapshots.create("tree", "after");
    await mirrored(client);
  }
  await t.test("damage that leaves their file valid JSON", async () => {
    const directory = `${origin.root}/.safefile/incidents`;
    const file = `${directory}/${readdirSync(directory).find((name) => name.startsWith("suspects."))}`;
    writeFileSync(file, readFileSync(file, "utf8").replace("[", "[99"));
    await using served = await origin.serve(origin.root, { mirrorUrl: undefined });
    assert.deepEqual(await marked(served.client), ["during"]);
    await eventually(async () =>
      assert((await unresolved(served.client)).some(({ message }) => /suspect/.test(message))),
    );
  });
  await t.test("a rebuild from the mirror", async () => {
    await using served = await origin.serve((await origin.rebuild()).root);
    assert.deepEqual(await marked(served.client), ["during"]);
  });
});
