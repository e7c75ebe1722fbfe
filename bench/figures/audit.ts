/** What an entry of the audit trail costs to write, to keep, to search and to verify. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { ulid } from "ulid";
import { schema } from "../../services/config/config.js";
import { Catalog } from "../../services/monitoring/audit/catalog.js";
import { ChainWriter } from "../../services/monitoring/audit/chain-writer.js";
import { callsBefore } from "../../services/monitoring/audit/listing.js";
import { verifyTrail } from "../../services/monitoring/audit/verifier.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { digits } from "../report.js";
import type { Figure, Measure } from "./figure.js";

const ENTRIES = 200_000;
/** As at 1,000 changes a second. */
const ENTRIES_A_FLUSH = 100;
const CALL = { identity: "spiffe://acme.example/ns/ci/sa/build", peer: "10.0.0.7:51234", rule: "build" };

const figure = (what: string, value: string): Figure => ({ what, value });

async function timed(what: string, work: () => Promise<void>): Promise<Figure> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return figure(`processor time to ${what} an entry`, `${digits((user + system) / ENTRIES)} µs`);
}

export const auditEntries: Measure = async (cleanup, directory) => {
  const volume = await PosixVolume.open(directory, "local", assert.ifError);
  cleanup.defer(() => volume.close());
  const catalog = new Catalog(volume);
  const written = await timed("write", async () => {
    await using writer = new ChainWriter(volume, ulid(), schema.parse({}));
    for (let at = 1; at <= ENTRIES; at++) {
      const ids = { operation: `${writer.chain}.${at}`, requestId: randomUUID(), traceId: "a".repeat(32) };
      const change = { method: "FileOpsService/WriteFile", paths: [`team/conf/${at}.yaml`] };
      writer.append({ kind: "call", ...CALL, ...change, ...ids, outcome: "COMMITTED" });
      if (at % ENTRIES_A_FLUSH === 0) await writer.flush();
    }
  });
  const searched = await timed("search", async () => {
    for await (const _call of callsBefore(catalog, { timeMs: Date.now(), chain: "", sequence: 0 }, 0, new Set()));
  });
  const verified = await timed("verify", async () => {
    const { problems, callCount } = await verifyTrail(volume, [], new AbortController().signal);
    assert.deepEqual([problems, callCount], [[], ENTRIES]);
  });
  const segments = (await catalog.chains()).flatMap((chain) => chain.segments);
  const sizeBytes = segments.reduce((sum, segment) => sum + segment.sizeBytes, 0);
  return [figure("size of an entry", `${digits(sizeBytes / ENTRIES)} bytes`), written, searched, verified];
};
