/**
 * Converts deltas to and from their stored form, the message `Loan` of storage.proto. Its `lender` is the delta base.
 */
import type * as stored from "../../gen/safefile/storage/v1/storage_pb.js";
import type { Delta, RevisionId, Run } from "../../model/delta.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";

export const encodeRevisionId = ({ operation, path, revision }: RevisionId): stored.RevisionId => ({
  $typeName: "safefile.storage.v1.RevisionId",
  operationId: operation,
  path,
  revision: BigInt(revision),
});

export const decodeRevisionId = ({ operationId, path, revision }: stored.RevisionId): RevisionId => ({
  operation: operationId as OperationId,
  path: path as FilePath,
  revision: Number(revision),
});

export const encodeDelta = ({ deltaBase, baseSha256, runs }: Delta): stored.Loan => ({
  $typeName: "safefile.storage.v1.Loan",
  lender: encodeRevisionId(deltaBase),
  lenderSha256: baseSha256,
  runs: runs.flatMap(({ source, offset, length }) => [source ? 0n : BigInt(offset + 1), BigInt(length)]),
});

export function decodeDelta({ lender, lenderSha256, runs: numbers }: stored.Loan): Delta {
  if (!lender) throw new RangeError("the record has a delta without a base");
  const runs: Run<"own">[] = [];
  for (let at = 0, ownBytes = 0; at < numbers.length; at += 2) {
    const position = Number(numbers[at]);
    const length = Number(numbers[at + 1]);
    runs.push(
      position > 0 ? { source: undefined, offset: position - 1, length } : { source: "own", offset: ownBytes, length },
    );
    if (position === 0) ownBytes += length;
  }
  return { deltaBase: decodeRevisionId(lender), baseSha256: lenderSha256, runs };
}
