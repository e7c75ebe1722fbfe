import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { AccessDeniedError, OutcomeUnknownError } from "../../services/errors/index.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { resultOf } from "../../services/monitoring/telemetry/reason.js";
import type { RestoreDependencies } from "../../services/restore/dependencies.js";
import type { RestoreJob } from "../../services/restore/job.js";
import { StepExecutor } from "../../services/restore/run/step-executor.js";
import { TransactionExecutor } from "../../services/restore/run/transaction-executor.js";
import { blank, type RestoreStep } from "../../services/restore/step.js";
import { Spill } from "../../services/volume/spill/spill.js";
import type { Submit } from "../../services/write/pipeline/submit.js";
import { type Tamper, World } from "../support/core.js";

const PATHS = ["top/a/1", "top/b/c/2"] as FilePath[];
const NEVER = new AbortController().signal;
const JOB = {
  id: "job",
  traceId: "",
  request: { overwrite: "always", identity: "", priority: 0, labels: {} },
} as RestoreJob;

const refused: Submit = () =>
  Promise.reject(new AccessDeniedError({ identity: "", action: "restore", path: "top", isTree: false, rules: [] }));

/**
 * The steps that bring a lost tree back. The submissions go through `ways`, one each, and then straight to the
 * pipeline.
 */
async function lostTree(t: TestContext, waysOf: (real: Submit) => Submit[], tamper: Tamper = {}, lockWaitMs = 400_000) {
  const world = await World.start(t);
  const core = await world.core({ tamper });
  const steps: RestoreStep[] = [];
  for (const path of PATHS) {
    const { operation } = await core.write(path, path);
    const change = { kind: "RESTORE" as const, operation };
    steps.push({ ...blank, path, type: "file", action: "RESTORED", sourceRevision: 1, change, seen: "" });
  }
  rmSync(`${world.root}/top`, { recursive: true });
  const ways = waysOf(core.submit);
  const submit: Submit = (wanted) => (ways.shift() ?? core.submit)(wanted);
  const dependencies = {
    ...core,
    submit,
    rights: { demand: () => undefined, allows: () => true },
    limits: { lockWaitMs, restoreGroupMin: 2 },
  } as unknown as RestoreDependencies;
  const restoring = new StepExecutor(dependencies, JOB, undefined, true, new Spill(core.volume));
  const transacting = new TransactionExecutor(dependencies, JOB, restoring, () => undefined);
  const carryOutTransaction = async () => [...(await transacting.carryOut(0, steps, NEVER)).values()];
  const revisions = () => Promise.all(PATHS.map(async (path) => (await core.revisions.head(path))?.change.revision));
  return { root: world.root, steps, restoring, transacting, carryOutTransaction, revisions };
}

test("a part with few steps runs as a transaction if its files are large, so they are not stored again", async (t) => {
  const { steps, transacting } = await lostTree(t, () => []);
  const endedOf = async (sizeBytes: number) => await transacting.carryOut(0, [{ ...steps[0]!, sizeBytes }], NEVER);
  assert.deepEqual([(await endedOf(100)).size, (await endedOf(5_000_000)).size], [0, 1]);
});

const unanswered =
  (real: Submit): Submit =>
  async (wanted) => {
    const { operation } = (await real(wanted)).receipt;
    throw new OutcomeUnknownError({ path: "", operationId: operation });
  };

test("I5: a transaction whose outcome is unknown is repeated, and makes one revision of each file", async (t) => {
  const { root, carryOutTransaction, revisions } = await lostTree(t, (real) => [unanswered(real)]);
  const results = await carryOutTransaction();
  assert.deepEqual(
    [results.map(({ revision }) => revision), await revisions()],
    [
      [3, 3],
      [3, 3],
    ],
  );
  for (const path of PATHS) assert.equal(readFileSync(`${root}/${path}`, "utf8"), path);
});

test("I5, I6: a refusal of the repetition does not make an unknown outcome known", async (t) => {
  const ways = (real: Submit) => [unanswered(real), refused];
  const transaction = await lostTree(t, ways);
  const single = await lostTree(t, ways);
  const results = await Promise.all([
    transaction.carryOutTransaction(),
    single.restoring.carryOut(single.steps[0] as RestoreStep, 0, NEVER),
  ]);
  assert.deepEqual(
    results.flat().map((step) => step?.error?.reason),
    Array(3).fill("OUTCOME_UNKNOWN"),
  );
});

test("I16: a transaction that is refused ends no step, and makes no directory", async (t) => {
  const { root, carryOutTransaction, revisions } = await lostTree(t, () => [refused]);
  assert.deepEqual([await carryOutTransaction(), existsSync(`${root}/top`), await revisions()], [[], false, [1, 1]]);
});

test("a transaction that gives way ends no step, and the report does not count it as a failed operation", async (t) => {
  const results: string[] = [];
  const late =
    (real: Submit): Submit =>
    async (wanted) => {
      await once(wanted.signal, "abort");
      return await real(wanted).catch((error: unknown) => {
        results.push(resultOf(error));
        throw error;
      });
    };
  const { carryOutTransaction, revisions } = await lostTree(t, (real) => [late(real)], {}, 40);
  assert.deepEqual([await carryOutTransaction(), await revisions(), results], [[], [1, 1], ["rejected"]]);
});

test("a transaction that must replace nothing spares a file that another program makes at the last moment", async (t) => {
  let onCommitted = (): void => undefined;
  const isThere: Tamper["isThere"] = (real, name) => {
    if (/trees\/[^/]+$/.test(name.at)) onCommitted();
    return real.isThere(name);
  };
  const { root, carryOutTransaction } = await lostTree(t, () => [], { isThere });
  onCommitted = () => {
    mkdirSync(`${root}/top/a`, { recursive: true });
    writeFileSync(`${root}/top/a/1`, "from outside");
  };
  assert.equal((await carryOutTransaction()).length, 2);
  assert.deepEqual(
    PATHS.map((path) => readFileSync(`${root}/${path}`, "utf8")),
    ["from outside", PATHS[1]],
  );
  assert.deepEqual(readdirSync(`${root}/.safefile/trees`), []);
});
