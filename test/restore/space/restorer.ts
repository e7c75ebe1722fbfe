/** Restores with `--make-room` at a core in the test's process. */
import assert from "node:assert/strict";
import { pino } from "pino";
import { OWN_WORK } from "../../../services/admission/shares.js";
import { type Config, schema } from "../../../services/config/config.js";
import { Verification } from "../../../services/integrity/verify/verification.js";
import type { Snapshot } from "../../../services/model/snapshot.js";
import { buildRestores } from "../../../services/replica/wiring/restore-jobs.js";
import type { RestoreRequest } from "../../../services/restore/request.js";
import { all } from "../../support/all.js";
import type { Core } from "../../support/core.js";

const { signal } = new AbortController();

export function restorerOf(core: Core) {
  const around = { trail: undefined, policies: undefined, callers: undefined, log: pino({ enabled: false }) };
  const config = schema.parse({ lockWaitMs: 400_000 }) as Config;
  const restores = buildRestores(core, config, { ...around, aborting: signal });
  return async (snapshot: Snapshot, more: Partial<RestoreRequest>) => {
    await core.announced();
    const request: RestoreRequest = {
      ...{ path: snapshot.path, tree: true, include: [], exclude: [], target: undefined },
      ...{ snapshot, asOfMs: snapshot.timeMs, overwrite: "always", deleteExtra: true, dryRun: false, makeRoom: true },
      ...{ identity: "", labels: {}, priority: 0, ...more },
    };
    const { job } = await restores.start({ request, asked: {}, requestId: "", traceId: "", groups: [] }, OWN_WORK);
    const entries = await all(restores.watch(job, 0, signal));
    const items = entries.flatMap((each) => each.items);
    const failures = items.filter(({ error }) => error);
    return {
      id: job.id,
      drops: entries.flatMap(({ drops = [] }) => drops),
      items,
      failures,
      ...entries.at(-1)!.status,
    };
  };
}

export async function assertSoundStore(core: Core): Promise<void> {
  const wanted = { tree: "" as const, dryRun: true, bytesPerSecond: 0, recordBytesMax: 1 << 24, signal };
  assert.deepEqual(await all(new Verification(core, wanted).findings()), []);
}
