import { ConnectError } from "@connectrpc/connect";
import type { ComponentChildren } from "preact";
import { VerdictLevel } from "#gen/capture_service_pb.js";
import type { Query } from "../data/query.js";
import { visible } from "../parts/format.js";
import { inConsoleTerms } from "../parts/terms.js";

/** One line of the first page. */
export interface Finding {
  readonly level: VerdictLevel;
  readonly text: ComponentChildren;
}

/** An old answer, or one from before a failure, may no longer be true, so it does not count. */
export function findingsOf<T>({ data, error, isStale }: Query<T>, found: (data: T) => Finding[]): Finding[] {
  if (!error && !isStale && data !== undefined) return found(data);
  const text = error ? `Not known: ${inConsoleTerms(visible(ConnectError.from(error).rawMessage))}` : "Asking…";
  return [{ level: VerdictLevel.UNKNOWN, text }];
}
