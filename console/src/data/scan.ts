import { useEffect, useRef, useState } from "preact/hooks";
import { useRedraw } from "../parts/redraw.js";

export interface Scan<Found> {
  /** What has arrived so far. It is a whole answer only when `isDone`. */
  readonly found: Found;
  readonly isDone: boolean;
  /** When it began. Later changes may be missing from `found`. */
  readonly startMs: number;
  readonly error?: unknown;
  restart(): void;
}

/**
 * Runs a call that reads a whole tree. `read` fills in what `begin` has made, and calls `show` after each step. Such a
 * call is costly, so it has no time limit, ends with its page, and is repeated only by `restart`.
 */
export function useScan<Found>(
  begin: () => Found,
  read: (found: Found, signal: AbortSignal, show: () => void) => Promise<void>,
): Scan<Found> {
  const fresh = () => ({ found: begin(), isDone: false, startMs: Date.now() });
  const [state, setState] = useState<Omit<Scan<Found>, "restart">>(fresh);
  const latest = useRef({ read, show: useRedraw() });
  latest.current.read = read;
  const { found } = state;
  useEffect(() => {
    const ended = new AbortController();
    const end = (result: { isDone: boolean; error?: unknown }): void => {
      if (!ended.signal.aborted) setState((now) => (now.found === found ? { ...now, ...result } : now));
      // `read` may have stopped before the end of its stream.
      ended.abort();
    };
    latest.current.read(found, ended.signal, latest.current.show).then(
      () => end({ isDone: true }),
      (error: unknown) => end({ isDone: false, error }),
    );
    return () => ended.abort();
  }, [found]);
  return { ...state, restart: () => setState(fresh()) };
}
