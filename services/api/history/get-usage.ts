import { drawFor } from "../../admission/call-memory.js";
import { overheadOf } from "../../history/usage.js";
import { allOf, batchesOf } from "../../model/async/each.js";
import { TreeUsage, type UsageRow } from "../../past/tree-usage.js";
import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory, checkVolume, refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { toHistoryParts } from "./history-parts.js";

/** The number of usage rows per response message. This many fit even with the longest paths. */
const ROWS = 500;

export const getUsage = ({ volumeName, past, history }: ApiDependencies): Handler<"getUsage"> =>
  async function* (request, context) {
    checkVolume(request.volume, volumeName);
    const tree = canonicalDirectory(request.path);
    if (request.depth < 0) refuse("depth", "must not be negative");
    using drawn = drawFor(context.rights.permit(context.caller), "usage");
    const usage = new TreeUsage(
      past,
      history,
      { tree, depth: request.depth, hasFiles: request.all, onSize: drawn.resize },
      context,
    );
    // Show stored sizes only to a caller that may read the whole volume. Contents are deduplicated, so a small stored
    // size would reveal that the same content exists at another path.
    const seesStore = context.rights.mayReadAll("");
    // This mostly waits for the volume, so it runs beside the measurement. Its error comes after the rows.
    const beside =
      seesStore && tree === "" ? allOf([overheadOf(past.volume, context.signal), usage.storeBytes()]) : undefined;
    beside?.catch(() => undefined);
    const measured = await usage.measure();
    for await (const rows of batchesOf(measured.rows, ROWS))
      yield { usages: rows.map((row) => toUsage(row, seesStore)) };
    const leftOut = BigInt(usage.leftOut);
    const parts = toHistoryParts(measured.parts, seesStore);
    if (!beside) return yield { leftOut, parts };
    const [overhead, storeBytes] = await beside;
    const overheadBytes = Object.fromEntries([...overhead].map(([name, bytes]) => [name, BigInt(bytes)]));
    yield { storeBytes: BigInt(storeBytes), overheadBytes, leftOut, parts };
  };

const toUsage = (row: UsageRow, seesStore: boolean) => ({
  path: row.path,
  directory: row.isDirectory,
  liveFiles: BigInt(row.liveFiles),
  liveBytes: BigInt(row.liveBytes),
  revisions: BigInt(row.revisions),
  revisionBytes: BigInt(row.revisionBytes),
  storedBytes: seesStore ? BigInt(Math.round(row.storedBytes)) : undefined,
});
