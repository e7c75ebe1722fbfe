import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { fromAnchor } from "../../monitoring/audit/entry.js";
import { verifyTrail } from "../../monitoring/audit/verifier.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkVolume, refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";

const ANCHORS_MAX = 1_000;

export function verifyAudit({ volumeName, audit: { catalog, trail } }: ApiDependencies): Handler<"verifyAudit"> {
  return async ({ volume, anchors }, { signal }) => {
    checkVolume(volume, volumeName);
    if (anchors.length > ANCHORS_MAX) refuse("anchors", `must be at most ${ANCHORS_MAX}`);
    for (const [index, anchor] of anchors.entries())
      if (!fromAnchor(anchor)) refuse(`anchors[${index}]`, "must be an anchor as the log has it: CHAIN.NUMBER:SHA256");
    // The audit trail has one hash chain per replica. An *anchor* is the position and hash of an entry, and
    // verification fails if the chain lacks that entry. `seal` appends an entry to this replica's chain, and returns
    // its anchor from memory. Verifying against that anchor too reveals if the chain was truncated or removed on disk.
    const anchor = await trail?.seal().catch(() => undefined);
    const verdict = await verifyTrail(catalog.volume, anchor ? [...anchors, anchor] : anchors, signal);
    const { problems, problemCount, chainCount, callCount, startMs, removedMs } = verdict;
    return {
      problems,
      problemCount: BigInt(problemCount),
      chainCount: BigInt(chainCount),
      eventCount: BigInt(callCount),
      ...(startMs !== undefined && { startTime: timestampFromMs(startMs) }),
      ...(removedMs !== undefined && { removedTime: timestampFromMs(removedMs) }),
      anchor: problemCount === 0 ? (anchor ?? "") : "",
    };
  };
}
