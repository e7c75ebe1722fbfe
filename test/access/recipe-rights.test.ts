/** Each recipe works with exactly the rights that the manual's table gives it, and with no fewer. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { SafefileClient } from "@safefile/client";
import { type AcquireLockRequestSchema, LockMode, LockScope, LockService } from "#gen/lock_service_pb.js";
import { Cleanup } from "../support/cleanup.js";
import { Guarded } from "../system/guarded.js";

/** Each caller has a tree of its name, with the files `a` and `b`. */
type Recipe = (client: SafefileClient, tree: string) => Promise<unknown>;

/** Another program writes in each round, unless the update has its turn. */
async function updateBusy(client: SafefileClient, path: string, labels = {}): Promise<void> {
  const refusals: string[] = [];
  const round = async (text: string): Promise<string> => {
    await admin.write(path, `${text}+`, { lockWaitMs: 0 }).catch((error) => refusals.push(error.reason));
    return `${text}!`;
  };
  await client.updateText(path, round, { labels });
  assert.equal(refusals.at(-1), "LOCK_TIMEOUT");
}

const RECIPES: Readonly<Record<string, Recipe>> = {
  "write or append": async (client, tree) => {
    await client.write(`${tree}/a`, "1");
    await client.append(`${tree}/b`, "1", { inPlace: true });
  },
  "update, also of a busy file": (client, tree) => updateBusy(client, `${tree}/a`),
  "transaction of writes": (client, tree) =>
    client.transaction((steps) => steps.write(`${tree}/a`, "1").write(`${tree}/b`, "1")),
  "read several files": (client, tree) => client.readFiles([`${tree}/a`, `${tree}/b`]),
  lead: (client, tree) => client.lead(`${tree}/a`, () => undefined),
  "ask who leads": async (client, tree) => {
    await using held = await admin.locks.hold(`${tree}/a`);
    assert.equal((await client.leader(`${tree}/a`))?.lockId, held.lockId);
  },
  "hold a lock": (client, tree) => client.locks.withLock(`${tree}/a`, async () => undefined),
  follow: async (client, tree) => {
    for await (const state of client.follow(tree)) {
      if (state.text(`${tree}/a`) === "1") return;
      await admin.write(`${tree}/a`, "1");
    }
  },
  "watch changes": async (client, tree) => {
    const { resumeToken } = await admin.readTree(tree);
    await admin.write(`${tree}/a`, "1");
    for await (const { revision } of client.changes(tree, { recursive: true, resumeToken }))
      return assert.equal(revision.path, `${tree}/a`);
  },
  "take a snapshot": (client, tree) => client.snapshots.create(tree, tree),
  "restore a snapshot": async (client, tree) => {
    await admin.snapshots.create(tree, tree);
    await admin.write(`${tree}/a`, "ruined");
    await client.runRestore(tree, { tree: true, asOf: { snapshot: tree } });
    assert.equal((await admin.readTree(tree)).text(`${tree}/a`), "0");
  },
};

const manual = readFileSync(new URL("../../../docs/reference/access.md", import.meta.url), "utf8");
const table = manual.split("## Rights of the recipes")[1]?.split("\n#")[0] ?? "";
const rows = [...table.matchAll(/^\| ([^|]+) \| (`[^|]+) \| ([^|]+) \|$/gm)].map(
  ([, recipe = "", cell = "", on = ""]) => {
    const choices = cell.split(" or ").map((choice) => choice.replaceAll("`", "").split(", "));
    return { recipe, choices, isTree: on.includes("TREE") };
  },
);

/** A caller for each choice of rights, and one for each right of it that is taken away. */
const callers = rows
  .flatMap((row) =>
    row.choices.flatMap((rights) =>
      [undefined, ...rights].map((lacking) => ({ ...row, lacking, rights: rights.filter((each) => each !== lacking) })),
    ),
  )
  .map((caller, at) => ({ ...caller, name: `caller-${at}` }));

const permit = (name: string, action: string, resource: string, condition = ""): string =>
  `permit (principal == Safefile::Identity::"token:${name}", action == Safefile::Action::"${action}", resource ${resource})${condition};`;
const rules = callers.flatMap(({ name, rights, isTree }) => {
  const resources = isTree
    ? [`in Safefile::Path::"${name}"`]
    : [..."ab"].map((file) => `== Safefile::Path::"${name}/${file}"`);
  return rights.flatMap((action) => resources.map((resource) => permit(name, action, resource)));
});
rules.push(
  'permit (principal == Safefile::Identity::"token:admin", action, resource);',
  permit("writer", "write", 'in Safefile::Path::"turns"'),
  permit("labeller", "read", 'in Safefile::Path::"labelled"'),
  permit("labeller", "write", 'in Safefile::Path::"labelled"', ' when { context.labels.contains("ticket=7") }'),
);

const cleanup = Cleanup.of({ after });
const names = ["admin", "writer", "labeller", ...callers.map(({ name }) => name)];
const site = await Guarded.prepare(cleanup, rules.join("\n"), Object.fromEntries(names.map((name) => [name, []])));
const replica = await site.start();
function clientOf(token: string): SafefileClient {
  return cleanup.closing(new SafefileClient({ address: replica.address, token }));
}
const admin = clientOf("admin");

test("the table has the recipes of this test", () => {
  assert.deepEqual(
    rows.map(({ recipe }) => recipe),
    Object.keys(RECIPES),
  );
});

for (const { recipe, name, rights, lacking } of callers)
  test(`${recipe}: ${lacking ? `is denied without ${lacking}` : `works with ${rights.join(" and ")}`}`, async () => {
    await admin.transaction((steps) => steps.write(`${name}/a`, "0").write(`${name}/b`, "0"));
    const run = RECIPES[recipe]!(clientOf(name), name);
    await (lacking ? assert.rejects(run, { reason: "PERMISSION_DENIED" }) : run);
  });

test("an update takes its turn where only a label permits its write", async () => {
  await admin.write("labelled/a", "0");
  await updateBusy(clientOf("labeller"), "labelled/a", { ticket: "7" });
});

test("the right to write gives no lock but a turn, and no renewal", async () => {
  const writer = site.as(replica, "writer");
  const { acquireLock, renewLock, releaseLock } = LockService.method;
  const path = "turns/a";
  const turn = { targets: [{ path }], ttl: durationFromMs(10_000) };
  const others: Omit<MessageInitShape<typeof AcquireLockRequestSchema>, "$typeName">[] = [
    { ttl: undefined },
    { ttl: durationFromMs(0) },
    { ttl: durationFromMs(10_001) },
    { firstTtl: durationFromMs(3_000) },
    { targets: [{ path: "elsewhere" }] },
    { targets: [{ path }, { path: "turns/b" }] },
    { targets: [{ path, scope: LockScope.SUBTREE }] },
    { targets: [{ path, mode: LockMode.SHARED }] },
  ];
  for (const other of others) {
    const { info } = await writer.send(acquireLock, { ...turn, ...other });
    assert.deepEqual([info?.reason, info?.metadata.action], ["PERMISSION_DENIED", "lock"]);
  }
  const lockId = (await writer.call(acquireLock, turn)).lock?.lockId;
  assert.equal(await writer.refusal(renewLock, { lockId, ttl: turn.ttl }), "PERMISSION_DENIED");
  await writer.call(releaseLock, { lockId });
});
