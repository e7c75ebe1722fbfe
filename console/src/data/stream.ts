import { useEffect, useRef, useState } from "preact/hooks";
import type { Revision } from "#gen/common_pb.js";
import { files, isLasting } from "./api.js";
import { pause, RETRY_MS } from "./query.js";

export interface Stream {
  readonly state: "connecting" | "live" | "interrupted" | "refused" | "ended";
  readonly error?: unknown;
}

/**
 * Follows a stream, and opens it again when it breaks. A hidden tab closes its stream, because a browser has only six
 * connections to a server for all tabs together.
 */
export function useStream<T>(open: (signal: AbortSignal) => AsyncIterable<T>, take: (message: T) => void): Stream {
  const [stream, setStream] = useState<Stream>({ state: "connecting" });
  const latest = useRef({ open, take });
  latest.current = { open, take };
  useEffect(() => {
    let ended = new AbortController();
    const follow = async (signal: AbortSignal): Promise<void> => {
      while (!signal.aborted) {
        try {
          for await (const message of latest.current.open(signal)) {
            if (signal.aborted) return;
            latest.current.take(message);
            setStream((before) => (before.state === "live" ? before : { state: "live" }));
          }
          setStream({ state: "ended" });
          return;
        } catch (error) {
          if (signal.aborted) return;
          setStream({ state: isLasting(error) ? "refused" : "interrupted", error });
          if (isLasting(error)) return;
          await pause(RETRY_MS);
        }
      }
    };
    const restart = (): void => {
      ended.abort();
      ended = new AbortController();
      if (!document.hidden) void follow(ended.signal);
    };
    restart();
    document.addEventListener("visibilitychange", restart);
    return () => {
      ended.abort();
      document.removeEventListener("visibilitychange", restart);
    };
  }, []);
  return stream;
}

/** Reports each change at or below a path; and nothing, in place of a revision, when changes may have been missed. */
export function useChanges(path: string, recursive: boolean, onChange: (revision?: Revision) => void): Stream {
  const token = useRef("");
  return useStream(
    (signal) => files.watchFiles({ path, recursive, resumeToken: token.current }, { signal }),
    ({ event, resumeToken }) => {
      if (event.case === "gap" || token.current === "") onChange();
      if (event.case === "change") onChange(event.value.revision);
      token.current = resumeToken;
    },
  );
}
