/** Forms groups on purpose, and reads what they left. */
import { text } from "node:stream/consumers";
import { setImmediate as turn } from "node:timers/promises";
import { pathTarget } from "../../../services/locks/leases/target.js";
import type { Intent } from "../../../services/model/operation-request.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { Receipt } from "../../../services/model/receipt.js";
import type { Submission } from "../../../services/write/pipeline/submission.js";
import { type Core, toAppend as toAppendTo, USUAL } from "../../support/core.js";

export const LOG = "log" as FilePath;
const NEVER = new AbortController().signal;
const OWNER = { party: "", name: "", operation: "", traceId: "", spanId: "", isClientLock: false, priority: 0 };

export const toAppend = (tail: string): Intent => toAppendTo(LOG, tail);

export type Spec = Intent | (Partial<Submission> & Pick<Submission, "intents">);

/** Lets `specs` queue in their order behind a lease, and releases it. `meanwhile` runs when all wait. */
export async function queued(
  core: Core,
  specs: readonly Spec[],
  meanwhile?: () => unknown,
): Promise<Promise<Receipt>[]> {
  const request = { targets: [pathTarget(LOG)], path: LOG, waitMs: 60_000, signal: NEVER, owner: OWNER };
  const lease = await core.leases.acquire(request);
  const receipts: Promise<Receipt>[] = [];
  for (const spec of specs) {
    const own = "intents" in spec ? spec : { intents: [spec] };
    const receipt = core.submit({ ...USUAL, ...own }).then((done) => done.receipt);
    receipt.catch(() => undefined);
    receipts.push(receipt);
    while (core.leases.counts.waiting < receipts.length) await turn();
  }
  await meanwhile?.();
  lease.release();
  return receipts;
}

/** The contents of all revisions, oldest first. Reading them compares their digests. */
export async function historyOf(core: Core): Promise<(string | undefined)[]> {
  const contents: (string | undefined)[] = [];
  for (const { content } of (await core.revisions.page(LOG, 0, 1000)).revisions.toReversed())
    contents.push(content && (await text(core.store.read(content))));
  return contents;
}

/** The sizes of the groups in which `receipts` were made, in their order. */
export const groupsOf = (receipts: readonly Receipt[]): number[] =>
  [...Map.groupBy(receipts, ({ record, operation }) => record?.leader ?? operation).values()].map(
    ({ length }) => length,
  );
