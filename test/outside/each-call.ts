/** Runs each destroying change beside a program that writes the same file before each call to the volume in turn. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import fs from "node:fs";
import type { TestContext } from "node:test";
import { moveOf } from "../../services/api/file-ops/move-file.js";
import { SafeOperationError } from "../../services/errors/index.js";
import type { SubtreeIntent } from "../../services/model/large-change.js";
import type { Intent, Precondition } from "../../services/model/operation-request.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { etagOf } from "../../services/storage/protocol/heads.js";
import { uploadName } from "../../services/storage/protocol/names.js";
import { ANYTHING } from "../../services/trees/expansion.js";
import type { Name, Volume } from "../../services/volume/volume.js";
import { type Core, ioError, type Tamper, toLink, toRemove, toWrite, World } from "../support/core.js";
import { FIRST_SEED } from "../support/seed.js";
import { submit, writing } from "../trees/scenario.js";
import { toAppend } from "../write/pipeline/queued.js";
import { PROGRAMS, revisionsOf, textsAt, toChmod, toPatch, watchKept } from "./programs.js";

const OLD = "the old content of the file, which is longer than a mark\n";
const CALLS = [
  ...["locate", "find", "peek", "refresh", "stat", "isThere", "list", "create", "createWith", "hold", "openRead"],
  ...["openWrite", "openFollowed", "readPiece", "rename", "link", "unlink", "makeDirectory", "removeDirectory"],
  ...["dryRun", "copyDurably", "syncDirectory", "syncAll", "setInPlace", "writersOf", "locateWithParents"],
] as const;

/** One run. The program writes `path`. `other` is a second file in the same directory. */
interface Run {
  readonly core: Core;
  readonly path: FilePath;
  readonly other: FilePath;
  readonly precondition: Precondition;
}

const one = (intent: (run: Run) => Intent) => (run: Run) =>
  run.core.changeAll([{ ...intent(run), precondition: run.precondition }]);
const both = (intent: (run: Run) => Intent) => (run: Run) =>
  run.core.changeAll([{ ...intent(run), precondition: run.precondition }, toWrite(run.other, "new")]);
const move = ({ core, precondition }: Run, from: FilePath, to: FilePath, isTarget: boolean) => {
  const conditions = { precondition: ANYTHING, targetPrecondition: ANYTHING, overwrite: true };
  return core.changeAll(
    moveOf(from, to, { ...conditions, [isTarget ? "targetPrecondition" : "precondition"]: precondition }),
  );
};
const whole = ({ core }: Run, intent: SubtreeIntent) =>
  submit(core, { intents: [], large: { intents: [], wholes: [intent] } }, "");

async function upload({ core, path, precondition }: Run): Promise<void> {
  const bytes = Buffer.alloc(70_000, "u");
  const uploadId = core.incarnation.nextOperation();
  fs.writeFileSync(core.volume.control(uploadName(uploadId)).at, bytes);
  const source = {
    from: "upload" as const,
    uploadId,
    sizeBytes: bytes.length,
    sha256: hash("sha256", bytes, "buffer"),
  };
  await core.write(path, "", "", precondition, source);
  assert.ok((await revisionsOf(core, path)).includes(bytes.toString()), "the upload has other bytes");
}

function writeTree({ core, path, other, precondition }: Run) {
  const large = writing({ [path]: "new", [other]: "new" });
  const intents = large.intents.map((each) => (each.path === path ? { ...each, precondition } : each));
  return submit(core, { intents: [], large: { ...large, intents } }, "");
}

/** Those that begin with "a new" find no file. */
export const CHANGES: Readonly<Record<string, (run: Run) => Promise<unknown>>> = {
  "a write": one(({ path }) => toWrite(path, "new")),
  "a new file": one(({ path }) => toWrite(path, "new")),
  "a deletion": one(({ path }) => toRemove(path)),
  "a transaction": both(({ path }) => toWrite(path, "new")),
  "an upload": upload,
  "an append": one(({ path }) => ({ ...toAppend("more\n"), path })),
  "a patch": one(({ path }) => toPatch(path, "new")),
  "a link": one(({ path }) => toLink(path, "other")),
  "a change of attributes": one(({ path }) => toChmod(path, 0o640)),
  "a new file in a transaction": both(({ path }) => toWrite(path, "new")),
  "a deletion in a transaction": both(({ path }) => toRemove(path)),
  "a move onto the file": (run) => move(run, run.other, run.path, true),
  "a move of the file": (run) => move(run, run.path, run.other, false),
  "a large transaction": writeTree,
  "a new file in a large transaction": writeTree,
  "a deletion in a large transaction": (run) => whole(run, { action: "delete", ...run }),
};

/**
 * "hidden" is a network volume that gives an open file a hidden name when it is replaced, as NFS does. "plain" is a local
 * one without RENAME_NOREPLACE.
 */
export type Kind = "local" | "network" | "hidden" | "plain";

/** Returns how often the program's write was found in each place. */
export async function runAtEachCall(
  t: TestContext,
  kind: Kind,
  name: string,
  programs = PROGRAMS,
): Promise<Record<string, number>> {
  const world = await World.start(t);
  let before: ((call: string, values: unknown[]) => void) | undefined;
  const tamper: Tamper = {};
  for (const call of CALLS)
    Reflect.set(tamper, call, (real: Volume, ...values: unknown[]) => {
      before?.(call, values);
      if (kind === "plain" && (values[1] as Name | undefined)?.isVacant) return Promise.reject(ioError("EINVAL"));
      return Reflect.apply(Reflect.get(real, call), real, values);
    });
  const core = await world.core({
    tamper,
    config: { volumeKind: kind === "local" || kind === "plain" ? "local" : "network" },
  });
  if (kind === "hidden") Object.assign(core.volume, { hasSillyRenames: true });
  const keptSince = watchKept(t, world.root, core);
  const isLarge = name.includes("large");
  const places: Record<string, number> = {};
  for (let step = 0; ; step++) {
    const [draw = 0, second = 0, third = 0] = hash("md5", `${FIRST_SEED} ${name} ${step}`, "buffer");
    const [verb, program] = Object.entries(programs)[draw % Object.keys(programs).length]!;
    const [path, other] = ["file", "other"].map((leaf) => `${step}/${leaf}` as FilePath) as [FilePath, FilePath];
    const file = `${world.root}/${path}`;
    fs.mkdirSync(`${world.root}/${step}`);
    let etag: string | undefined;
    // A file without a history spares a large transaction the wait for a barrier.
    if (isLarge || third % 4 === 0) for (const each of [path, other]) fs.writeFileSync(`${world.root}/${each}`, OLD);
    else etag = etagOf((await core.changeAll([toWrite(path, OLD), toWrite(other, OLD)])).operation);
    if (name.startsWith("a new")) fs.rmSync(file);
    const isConditional = etag !== undefined && !name.startsWith("a new") && second % 3 === 0;
    const precondition = { ...ANYTHING, etag: isConditional ? etag : undefined };
    await core.batons.kept.passAllOn();

    const mark = `<write ${step}>`;
    let [calls, isJournaled, isEarly] = [0, false, false];
    let at: string | undefined;
    const journal = core.journals.append.bind(core.journals);
    const noting: typeof journal = (...records) =>
      journal(...records).finally(() => {
        isJournaled = true;
      });
    const journaling = t.mock.method(core.journals, "append", noting);
    before = (call) => {
      if (calls++ === step && !fs.lstatSync(file, { throwIfNoEntry: false })?.isSymbolicLink()) {
        [at, isEarly] = [call, !isJournaled];
        program(file, mark);
      }
      isJournaled ||= isLarge && call === "syncAll";
    };
    const failure: unknown = await CHANGES[name]!({ core, path, other, precondition }).then(
      () => undefined,
      (error: unknown) => error,
    );
    before = undefined;
    journaling.mock.restore();
    await core.batons.kept.passAllOn();
    if (calls <= step) return places;
    if (!at) continue;

    const what = `${name} on a ${kind} volume, seed ${FIRST_SEED}: the program ${verb} before call ${step}, ${at}`;
    const isRefused =
      isConditional && failure instanceof SafeOperationError && failure.reason === "PRECONDITION_FAILED";
    assert.ok(failure === undefined || isRefused, `${what}: ${failure}`);
    const texts = {
      live: textsAt(`${world.root}/${step}`),
      history: [...(await revisionsOf(core, path)), ...(await revisionsOf(core, other))],
      incident: keptSince(),
    };
    const [place] = Object.entries(texts).find(([, all]) => all.some((text) => text.includes(mark))) ?? [];
    assert.ok(place, `I4: ${what}: its write is lost`);
    assert.ok(!(isEarly && place === "incident"), `${what}: its write came in time, and is no revision`);
    assert.ok(!(isConditional && place === "history"), `I3: ${what}: the precondition has held`);
    places[place] = (places[place] ?? 0) + 1;
  }
}
