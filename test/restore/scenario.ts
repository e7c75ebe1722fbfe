/** A bulk restore of lost and damaged files, for tests that stop it at each step. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { pino } from "pino";
import { OWN_WORK } from "../../services/admission/shares.js";
import { type Config, schema } from "../../services/config/config.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { buildRestores } from "../../services/replica/wiring/restore-jobs.js";
import type { RestoreView } from "../../services/restore/job.js";
import type { RestoreItem } from "../../services/restore/step.js";
import { BULK } from "../../services/restore/transactions.js";
import { all } from "../support/all.js";
import { type CoreOptions, startCore } from "../support/core.js";
import { spillFrom } from "../support/small-spills.js";
import { contentOf, submit, writing } from "../trees/scenario.js";
import type { Stop } from "../trees/stops.js";
import { now } from "./jobs.js";

/**
 * More than a transaction of the usual size has. From 8,000 on, the stops meet the first of several bulk transactions.
 */
const FILES = Number(process.env.SAFEFILE_TEST_RESTORE_FILES ?? 1_050);
const SPOILED = 30;
/** The history of so many paths is checked, and every live file. */
const SAMPLE_PATHS = 100;
const PATHS = Array.from({ length: FILES }, (_, at) => `www/${at < SPOILED ? "spoiled" : `lost/${at >> 5}`}/${at}`);

const SWAP = /^rename \S+\/history\/baton\./;
const PACK = /^link \S+\/packs\/draft\./;
const PLAN = /^link \S+ \S+\/restores\/jobs\/\w+\/plan\./;
const ENTRY = /^link \S+ \S+\/restores\/jobs\/\w+\/\d+$/;
const PUT = /^rename \S+\/put\/\d\S* /;
const RELEASE = [/^removeDirectory \S+\/put$/, SWAP];

/** With `isWrittenBack`, the kernel has brought all that was written to the disk when the power fails. */
export const STOPS: readonly (Pick<Stop, "name" | "calls"> & { readonly isWrittenBack?: true })[] = [
  { name: "plan", calls: [PLAN] },
  { name: "planned", calls: [PLAN, ENTRY, SWAP] },
  // Within a job of the filler, some files are whole. The next one is empty, or open with its bytes and attributes.
  { name: "filler's write", calls: Array(5).fill(/^filler write /), isWrittenBack: true },
  { name: "filler's close", calls: Array(10).fill(/^filler close /) },
  { name: "stage", calls: Array(Math.min(FILES >> 6, 100)).fill(/^makeDirectory \S+\/trees\/[^/]+\/put\//) },
  { name: "staged", calls: [/^create\w* \S+\/trees\/[^/]+\/put\.\d/, /^syncAll/] },
  { name: "link", calls: [PACK, SWAP] },
  { name: "commit", calls: [PACK, SWAP, /./] },
  { name: "put", calls: Array(SPOILED >> 1).fill(PUT) },
  { name: "release", calls: RELEASE },
  { name: "log", calls: [...RELEASE, ENTRY] },
  { name: "end", calls: [...RELEASE, ENTRY, ENTRY] },
];

/** The plan then spills and has eight pages, and each of its three transactions spans several. */
export function streamPlans(): void {
  spillFrom(Math.ceil(FILES / 7));
  Object.assign(BULK, { steps: Math.ceil(FILES / 2.5) });
}

/** For such a plan: while it is made and stored, at each step of its second transaction, and in the last. */
export const STREAMED_STOPS: typeof STOPS = [
  { name: "spill", calls: [/^unlink \S+\.spill/] },
  { name: "fourth page", calls: Array(4).fill(PLAN) },
  { name: "planned", calls: [PLAN, ENTRY, SWAP] },
  ...STOPS.filter(({ name }) => ["staged", "link", "commit", "release", "log"].includes(name)).map(
    ({ name, calls }) => ({ name: `second ${name}`, calls: [...RELEASE, ...calls] }),
  ),
  { name: "last put", calls: [...RELEASE, ...RELEASE, PUT, PUT] },
];

/** One life of a replica. It begins with the recovery of the volume. */
export async function startLife(root: string, redisUrl: string, options: CoreOptions) {
  const core = await startCore(root, redisUrl, { ...options, hasThread: true });
  await core.replay.runIfNeeded();
  await core.survivor.poll();
  await core.large.resolveAbandoned(() => undefined);
  const { signal } = new AbortController();
  const around = { trail: undefined, policies: undefined, callers: undefined, log: pino({ enabled: false }) };
  // With a long `lockWaitMs`, no transaction gives up on a busy machine.
  const restores = buildRestores(core, schema.parse({ lockWaitMs: 400_000 }) as Config, {
    ...around,
    aborting: signal,
  });
  const isBack = (path: string) =>
    existsSync(`${root}/${path}`) && readFileSync(`${root}/${path}`).equals(contentOf(path));
  const itemsOf = async ({ job }: RestoreView): Promise<RestoreItem[]> => {
    const entries = await all(restores.watch(job, 0, signal));
    assert.equal(entries.at(-1)?.status.progress.state, "SUCCEEDED");
    return entries.flatMap(({ items }) => items);
  };
  return {
    close: core.close,

    async prepare(): Promise<number> {
      await submit(core, { intents: [], large: writing(Object.fromEntries(PATHS.map((path) => [path, path]))) }, "");
      await now();
      return Date.now();
    },

    async lose(): Promise<void> {
      await now();
      rmSync(`${root}/www/lost`, { recursive: true });
      for (const path of PATHS.slice(0, SPOILED)) writeFileSync(`${root}/${path}`, "spoiled");
      await core.volume.syncAll();
    },

    async restore(asOfMs: number): Promise<void> {
      const scope = { path: "www" as FilePath, tree: true, include: [], exclude: [], target: undefined, asOfMs };
      const how = { overwrite: "always" as const, deleteExtra: false, dryRun: false, keepTimes: true };
      const request = { ...scope, ...how, identity: "", labels: {}, priority: 0 };
      await itemsOf(await restores.start({ request, asked: {}, requestId: "", traceId: "", groups: [] }, OWN_WORK));
    },

    /**
     * Takes the last job to its end, which must restore and report each file once. `losses` is the number of jobs so
     * far.
     */
    async finish(losses: number): Promise<number> {
      const backCount = PATHS.filter(isBack).length;
      for (const path of PATHS)
        assert(
          !existsSync(`${root}/${path}`) || isBack(path) || readFileSync(`${root}/${path}`, "utf8") === "spoiled",
          path,
        );
      await restores.poll();
      const [view] = await all(restores.list("", false, () => true));
      const files = (await itemsOf(view as RestoreView)).filter(({ type }) => type === "file");
      const plans = readdirSync(`${root}/.safefile/restores/jobs/${view?.job.id}`).filter((name) =>
        /^plan.*\.0$/.test(name),
      );
      assert.equal(plans.length, 1, "the pages of a dead runner stay");
      // Each loss is a revision, and so is each return.
      const revision = 1 + 2 * losses;
      assert.deepEqual(
        files.map((item) => `${item.path} ${item.action} ${item.revision}`).sort(),
        PATHS.map((path) => `${path} RESTORED ${revision}`).sort(),
      );
      assert.deepEqual(PATHS.filter(isBack), PATHS);
      const operations = new Set<string | undefined>();
      for (const path of PATHS.filter((_, at) => at % Math.ceil(FILES / SAMPLE_PATHS) === 0) as FilePath[]) {
        assert.equal((await core.files.peek(path))?.revision, revision, path);
        operations.add((await core.revisions.head(path))?.record.operation);
      }
      assert(
        operations.size <= Math.ceil(FILES / (0.875 * BULK.steps)),
        `${operations.size} operations have restored the files`,
      );
      assert.equal((await core.archive.manifests.current()).manifest.claims, undefined);
      return backCount;
    },
  };
}
