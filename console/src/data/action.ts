import { Code } from "@connectrpc/connect";
import { useRef, useState } from "preact/hooks";
import { hasCode, isUnanswered, newRequestId } from "./api.js";

export interface Action {
  readonly isBusy: boolean;
  readonly error: unknown;
  run(event?: Event): void;
}

/**
 * What a button does. While the outcome is unknown, another press has the same request id, so nothing is done twice.
 */
export function useAction(act: (requestId: string) => Promise<void>): Action {
  const [state, setState] = useState<{ isBusy: boolean; error: unknown }>({ isBusy: false, error: undefined });
  const requestId = useRef("");
  const end = (error: unknown): void => {
    if (!isUnanswered(error) && !hasCode(error, Code.Unknown)) requestId.current = "";
    setState({ isBusy: false, error });
  };
  const run = (event?: Event): void => {
    event?.preventDefault();
    if (state.isBusy) return;
    setState({ isBusy: true, error: undefined });
    requestId.current ||= newRequestId();
    act(requestId.current).then(() => end(undefined), end);
  };
  return { ...state, run };
}
