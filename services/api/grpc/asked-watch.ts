/** A call that is a watch because its request asks for that, as ReadFiles does with `follow`. */
import type { DescMethod } from "@bufbuild/protobuf";
import { type RpcRow, rowNamed } from "../../access/rpc-table.js";
import { readRequest, UndecodedRequest } from "./definition.js";

/** The request is read before its caller is known. One that asks for a watch has only a path and a token. */
const REQUEST_BYTES_MAX = 16 * 1024;
const FIELDS_MAX = 16;

/** Stands for the method `plain` in such a call, so that all steps of the call find the row of a watch. */
export interface AskedWatch extends DescMethod {
  readonly plain: DescMethod;
  readonly row: RpcRow<object>;
}

const watches = new Map<DescMethod, AskedWatch>();

export const isAskedWatch = (method: DescMethod): method is AskedWatch => "plain" in method;

/** The method of a call with this request. */
export function methodOf(plain: DescMethod, request: object): DescMethod {
  const row = rowNamed(plain.name);
  const { asWatch } = row;
  if (!asWatch || !(request instanceof UndecodedRequest) || request.bytes.length > REQUEST_BYTES_MAX) return plain;
  if (!asWatch.isAsked(readRequest(plain.input, request.bytes, FIELDS_MAX))) return plain;
  const watch = watches.get(plain) ?? { ...plain, plain, row: { ...row, quotas: asWatch.quotas, traffic: "watch" } };
  watches.set(plain, watch);
  return watch;
}
