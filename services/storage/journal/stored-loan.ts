/** Loans as storage.proto has them. */
import type * as stored from "../../gen/safefile/storage/v1/storage_pb.js";
import type { Loan, RevisionId, Run } from "../../model/loan.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/path.js";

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

export const encodeLoan = ({ lender, lenderSha256, runs }: Loan): stored.Loan => ({
  $typeName: "safefile.storage.v1.Loan",
  lender: encodeRevisionId(lender),
  lenderSha256,
  runs: runs.flatMap(({ source, offset, length }) => [source ? 0n : BigInt(offset + 1), BigInt(length)]),
});

export function decodeLoan({ lender, lenderSha256, runs: numbers }: stored.Loan): Loan {
  if (!lender) throw new RangeError("the record has a delta without a base");
  const runs: Run<"own">[] = [];
  for (let at = 0, ownBytes = 0; at < numbers.length; at += 2) {
    const [place, length] = [Number(numbers[at]), Number(numbers[at + 1])];
    runs.push(
      place > 0 ? { source: undefined, offset: place - 1, length } : { source: "own", offset: ownBytes, length },
    );
    if (place === 0) ownBytes += length;
  }
  return { lender: decodeRevisionId(lender), lenderSha256, runs };
}
