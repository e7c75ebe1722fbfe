/** What the last check of a live file finds, and what a replica does that comes late. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { moveOf } from "../../services/api/file-ops/move-file.js";
import type { Intent } from "../../services/model/operation-request.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { fastPathOf } from "../../services/storage/protocol/fast-path/fast-path.js";
import { etagOf } from "../../services/storage/protocol/heads.js";
import { ANYTHING } from "../../services/trees/expansion.js";
import { type Core, refusal, type Tamper, toLink, toRemove, toWrite, World } from "../support/core.js";
import { submit, writing } from "../trees/scenario.js";
import { revisionsOf, saveByRename, toChmod, toPatch, watchKept } from "./programs.js";

const PATH = "file" as FilePath;
const MTIME_NS = 1_000_000_000_000n;

/** Changes the bytes as a tag editor does. */
function editKeepingTime(file: string): void {
  const { ctimeNs } = fs.statSync(file, { bigint: true });
  // Before Linux 6.13 the ctime advances only with the kernel's tick.
  do {
    fs.writeFileSync(file, "NEW", { flag: "r+" });
    fs.utimesSync(file, 1_000, 1_000);
  } while (fs.statSync(file, { bigint: true }).ctimeNs === ctimeNs);
}

test("I4: a file that never rests is replaced, and its last bytes are named by an incident", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  const keptSince = watchKept(t, world.root, core);
  const journal = core.journals.append.bind(core.journals);
  const busy: typeof journal = (...records) => {
    fs.appendFileSync(`${world.root}/${PATH}`, "+");
    return journal(...records);
  };
  for (const intent of [toWrite(PATH, "new"), toRemove(PATH)]) {
    await core.write(PATH, "old");
    const { mock } = t.mock.method(core.journals, "append", busy);
    await core.changeAll([intent]);
    mock.restore();
    assert.deepEqual(keptSince(), ["old+++"]);
    assert.ok((await revisionsOf(core, PATH)).includes("old++"));
  }
  assert.ok(!fs.existsSync(`${world.root}/${PATH}`));
});

test("I4: a patch is refused for a file that never rests", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  await core.write(PATH, "old");
  const journal = core.journals.append.bind(core.journals);
  const busy: typeof journal = (...records) => {
    fs.appendFileSync(`${world.root}/${PATH}`, "+");
    return journal(...records);
  };
  t.mock.method(core.journals, "append", busy);
  assert.equal((await refusal(core.changeAll([toPatch(PATH, "new")]))).reason, "PRECONDITION_FAILED");
  assert.equal(fs.readFileSync(`${world.root}/${PATH}`, "utf8"), "old+++");
});

test("I4: a publisher that never finds the file to hold does not replace it", async (t) => {
  const world = await World.start(t);
  const file = `${world.root}/${PATH}`;
  // The editor has moved its file away at each look, and has saved a new one before the next call.
  const hold: Tamper["hold"] = async (real, name) => {
    if (!name.at.endsWith(`/${PATH}`)) return await real.hold(name);
    fs.rmSync(file);
    const held = await real.hold(name);
    fs.writeFileSync(file, "saved");
    return held;
  };
  const tamper: Tamper = { hold };
  const core = await world.core({ tamper });
  const keptSince = watchKept(t, world.root, core);
  fs.writeFileSync(file, "old");
  await assert.rejects(submit(core, { intents: [], large: writing({ [PATH]: "new" }) }, ""), {
    reason: "NOT_PUBLISHED",
  });
  assert.equal(fs.readFileSync(file, "utf8"), "saved");
  delete tamper.hold;
  await core.large.resolveAbandoned(() => undefined);
  assert.notEqual(fs.readFileSync(file, "utf8"), "saved");
  assert.deepEqual(keptSince(), ["saved"]);
});

test("I4: a save by rename is kept if it comes after a commit point, right before the job that publishes", async (t) => {
  const world = await World.start(t);
  const tamper: Tamper = {};
  const core = await world.core({ tamper });
  const keptSince = watchKept(t, world.root, core);
  const onRename = (path: string, save: (file: string) => void) => {
    tamper.rename = (real, source, target) => {
      if (target.at.endsWith(`/${path}`)) save(`${world.root}/${path}`);
      return real.rename(source, target);
    };
  };
  fs.writeFileSync(`${world.root}/large`, "old");
  onRename("large", (file) => saveByRename(file, "saved"));
  await submit(core, { intents: [], large: writing({ large: "new" }) }, "");
  assert.deepEqual(keptSince(), ["saved"]);

  fs.writeFileSync(`${world.root}/theirs`, "behind their link");
  await core.changeAll([toLink("link", "old")]);
  onRename("link", (file) => {
    fs.symlinkSync(`${world.root}/theirs`, `${file}.draft`);
    fs.renameSync(`${file}.draft`, file);
  });
  await core.changeAll([toLink("link", "ours")]);
  assert.deepEqual(keptSince(), ["behind their link"]);

  await core.write(PATH, "old");
  const journal = core.journals.append.bind(core.journals);
  let saves = 0;
  const busy: typeof journal = (...records) => {
    saveByRename(`${world.root}/${PATH}`, `save ${++saves}`);
    return journal(...records);
  };
  t.mock.method(core.journals, "append", busy);
  onRename(PATH, (file) => saveByRename(file, "the last save"));
  await core.write(PATH, "forced");
  assert.deepEqual(keptSince().sort(), ["save 3", "the last save"]);
});

test("I3: a precondition fails if the file is edited during the journal's flush, also with its old time", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  const etag = etagOf((await core.changeAll([{ ...toWrite(PATH, "old"), mtimeNs: MTIME_NS }])).operation);
  const journal = core.journals.append.bind(core.journals);
  const editing: typeof journal = (...records) => {
    editKeepingTime(`${world.root}/${PATH}`);
    return journal(...records);
  };
  t.mock.method(core.journals, "append", editing, { times: 1 });
  assert.equal((await refusal(core.write(PATH, "ours", "", { etag }))).reason, "PRECONDITION_FAILED");
  assert.equal(fs.readFileSync(`${world.root}/${PATH}`, "utf8"), "NEW");
});

for (const old of ["old", "old".repeat(400_000)])
  for (const [name, target, intents] of [
    [
      "move",
      "moved",
      moveOf(PATH, "moved" as FilePath, { precondition: ANYTHING, targetPrecondition: ANYTHING, overwrite: false }),
    ],
    ["change of attributes", PATH, [toChmod(PATH, 0o600)]],
  ] as const)
    test(`I4: an edit with the old time during a ${name} of ${old.length} bytes is stored by the next change`, async (t) => {
      const world = await World.start(t);
      const core = await world.core({ isUnwrapped: true });
      await core.changeAll([{ ...toWrite(PATH, old), mtimeNs: MTIME_NS }]);
      const journal = core.journals.append.bind(core.journals);
      const editing: typeof journal = (...records) => {
        editKeepingTime(`${world.root}/${PATH}`);
        return journal(...records);
      };
      t.mock.method(core.journals, "append", editing, { times: 1 });
      await core.changeAll([...intents]);
      await core.write(target as FilePath, "ours");
      const revisions = await revisionsOf(core, target as FilePath);
      assert.deepEqual(
        revisions.slice(0, 2).map((text) => text.slice(0, 4)),
        ["ours", `NEW${old.slice(3, 4)}`],
      );
    });

test("I4: another replica stores an edit that has kept size and time before it replaces the file", async (t) => {
  const world = await World.start(t);
  const config = { volumeKind: "network" } as const;
  const [one, other] = [await world.core({ config }), await world.core({ config })];
  await one.changeAll([{ ...toWrite(PATH, "old"), mtimeNs: MTIME_NS }]);
  editKeepingTime(`${world.root}/${PATH}`);
  await other.write(PATH, "ours");
  assert.deepEqual(await revisionsOf(other, PATH), ["ours", "NEW", "old"]);
});

test("I3: a large transaction whose condition another program breaks while it is staged changes nothing", async (t) => {
  const world = await World.start(t);
  const tamper: Tamper = {};
  const core = await world.core({ tamper, hasThread: true });
  const etag = etagOf((await submit(core, { intents: [], large: writing({ [PATH]: "old" }) }, "")).operation);
  tamper.syncAll = (real) => {
    fs.appendFileSync(`${world.root}/${PATH}`, "theirs");
    return real.syncAll();
  };
  const precondition = { etag, ifRevision: undefined };
  const written = writing({ [PATH]: "new" });
  const large = { ...written, intents: written.intents.map((intent) => ({ ...intent, precondition })) };
  await assert.rejects(submit(core, { intents: [], large }, ""), { reason: "PRECONDITION_FAILED" });
  assert.match(fs.readFileSync(`${world.root}/${PATH}`, "latin1"), /theirs$/);
});

test("I4: the volume's thread hands over a replaced file that was written after the last check", async (t) => {
  const world = await World.start(t);
  const { volume } = await world.core({ isUnwrapped: true });
  fs.writeFileSync(`${world.root}/${PATH}`, "old");
  const stat = await volume.peek(PATH);
  fs.appendFileSync(`${world.root}/${PATH}`, " theirs");
  const staged = "uploads/staged";
  await volume.createWith(volume.control(staged), "new", false);
  await using live = await volume.locate(PATH);
  // With `keepsInode` the last check passes, as it does for a write that comes right after it.
  const job = { staged, files: [], batons: [], expected: [{ path: PATH, stat, keepsInode: true }] };
  const { written } = await fastPathOf(volume).publish({ ...job, target: { by: "rename", live } });
  await using held = written[0]?.[1];
  const bytes = Buffer.alloc(20);
  assert.equal(bytes.toString("utf8", 0, await held?.read(bytes, 0)), "old theirs");
});

/** Changes a path as a replica does after the lease of another one has run out. */
function changeUnleased(core: Core, intent: Intent) {
  const { signal } = new AbortController();
  const usual = {
    requestId: "",
    identity: "",
    validateOnly: false,
    lockWaitMs: 0,
    priority: 0,
    labels: {},
    traceId: "",
  };
  return core.submit({ ...usual, signal, intents: [intent], standing: { lost: signal, assertHeld: () => undefined } });
}

const toChmodDirectory = (path: string, mode: number): Intent => ({
  ...toRemove(path),
  ...{ kind: "MAKE_DIRECTORY", keepsDirectory: true, mode },
});

for (const what of ["a file", "a file whose link a cache still knows", "a directory"])
  for (const isLarge of [false, true])
    test(`I3: a late replica leaves no wider rights on ${what}${isLarge ? ", in a large transaction" : ""}`, async (t) => {
      const world = await World.start(t);
      const tamper: Tamper = {};
      const [late, other] = [await world.core({ tamper }), await world.core()];
      const at = `${world.root}/${PATH}`;
      const toChange = what === "a directory" ? toChmodDirectory : toChmod;
      if (what === "a directory") fs.mkdirSync(at, 0o750);
      else fs.writeFileSync(at, "secret", { mode: 0o640 });
      let wasLate = false;
      const freeze = async (mode: number): Promise<void> => {
        if (mode !== 0o777 || wasLate) return;
        wasLate = true;
        await changeUnleased(other, toChange(PATH, 0o700));
      };
      tamper.setInPlace = async (real, name, attributes) => {
        await freeze(attributes.mode);
        await real.setInPlace(what === "a file" ? name : { at }, attributes);
      };
      tamper.giveRights = (real, path, mode, rights) => freeze(mode).then(() => real.giveRights(path, mode, rights));
      const intents = [toChange(PATH, 0o777)];
      await submit(late, isLarge ? { intents: [], large: { intents: intents as never } } : { intents }, "");
      assert.deepEqual([wasLate, fs.statSync(at).mode & 0o777], [true, 0o700]);
    });
