/** What the audit trail takes from a request. */
import type { DescMethod } from "@bufbuild/protobuf";
import type { CallEntry } from "../../monitoring/audit/entry.js";
import { rowOf } from "./rights.js";

export const TEXT_LENGTH_MAX = 512;

/** The request fields that are copied into an audit entry. */
interface Said {
  readonly path?: string;
  readonly targetPath?: string;
  readonly removePaths?: readonly string[];
  readonly policies?: readonly Said[];
  readonly requestId?: string;
  readonly lockId?: string;
  readonly reason?: string;
  readonly dryRun?: boolean;
  readonly validateOnly?: boolean;
  readonly options?: Said;
  readonly write?: Said;
  readonly part?: { readonly value?: Said };
}

export interface AuditedRequest {
  readonly isAdministration: boolean;
  readonly isValidateOnly: boolean;
  /** The directories below which the request reads contents. Undefined for an RPC that reads none. */
  readonly trees: readonly string[] | undefined;
  readonly fields: Pick<CallEntry, "requestId" | "lockId" | "note" | "dryRun">;
}

export const shortened = (text: string | undefined, lengthMax = TEXT_LENGTH_MAX): string | undefined =>
  text?.slice(0, lengthMax).toWellFormed() || undefined;

/**
 * Returns the paths in a request's fields. An audit entry normally lists the paths for which the RPC needs permissions.
 * This function is the fallback for RPCs that have no such paths, such as administrative ones.
 */
export const pathsIn = ({ path, targetPath, policies = [], removePaths = [] }: Said): string[] =>
  [path, targetPath, ...policies.map((policy) => policy.path), ...removePaths].flatMap((each) => each || []);

export function treesReadBy(method: DescMethod, request: object): readonly string[] | undefined {
  const { reads } = rowOf(method);
  return reads && (reads.extent === "trees" ? reads.trees(request) : []);
}

export function readAudited(method: DescMethod, request: Said): AuditedRequest & { readonly paths: string[] } {
  const needs = rowOf(method).needs(request);
  const named = needs.flatMap(({ action, path }) => (action === "administer" ? [] : path));
  const inner = request.write ?? request.part?.value ?? request;
  const { requestId, lockId, validateOnly = false } = inner.options ?? inner;
  return {
    paths: named.length > 0 ? named : pathsIn(request),
    isAdministration: needs[0]?.action === "administer",
    isValidateOnly: validateOnly,
    trees: treesReadBy(method, request),
    fields: {
      requestId: shortened(requestId),
      lockId: shortened(lockId),
      note: shortened(request.reason || rowOf(method).note?.(request)),
      dryRun: validateOnly || inner.dryRun || undefined,
    },
  };
}
