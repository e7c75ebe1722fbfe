import { useEffect, useRef, useState } from "preact/hooks";
import type { ListCaptureSchedulesResponse } from "#gen/capture_service_pb.js";
import { captures } from "../data/api.js";
import { pause, type Query, useQuery } from "../data/query.js";

const EVERY_MS = 5_000;
/** After a comparison has failed, the next one waits this many times as long as it ran. */
const RETRY_FACTOR = 10;
const RETRY_MS_MAX = 300_000;
/** As many as the service takes. */
const TOKENS_MAX = 20;

export interface Judgement {
  readonly query: Query<ListCaptureSchedulesResponse>;
  /** How many entries the comparison under way has examined. */
  readonly examined: bigint | undefined;
  /** Why the last comparison has failed. */
  readonly error: unknown;
  restart(): void;
}

/**
 * Keeps the service's verdict up to date. That is cheap, but a comparison of a tree is not. So the service says which
 * are due, and this hands their results back to it.
 */
export function useJudgement(): Judgement {
  const [round, setRound] = useState(0);
  const [state, setState] = useState<{ examined?: bigint; error?: unknown }>({});
  const kept = useRef({ tokens: new Map<string, string>(), compare: (_paths: string[]): void => undefined }).current;
  const query = useQuery(
    String(round),
    async (signal) => {
      const comparisonTokens = [...kept.tokens.values()];
      const answer = await captures.listCaptureSchedules(
        { includeVerdict: true, comparisonTokens, pageSize: 1 },
        { signal },
      );
      // A comparison that has ended meanwhile would be asked for again.
      if (comparisonTokens.join() === [...kept.tokens.values()].join()) kept.compare(answer.pathsToCompare);
      return answer;
    },
    EVERY_MS,
  );
  const { reload } = query;
  useEffect(() => {
    const ended = new AbortController();
    const { signal } = ended;
    let isComparing = false;
    const compareOne = async (path: string): Promise<void> => {
      for await (const { event } of captures.getStatus({ path, entriesMax: 1 }, { signal })) {
        if (event.case === "progress") setState({ examined: event.value.entriesExamined });
        if (event.case !== "summary" || signal.aborted) continue;
        // The oldest goes first: it is of a tree that the caller may no longer read.
        kept.tokens.delete(path);
        kept.tokens.set(path, event.value.comparisonToken);
        if (kept.tokens.size > TOKENS_MAX) kept.tokens.delete(kept.tokens.keys().next().value!);
      }
    };
    const compareAll = async (paths: string[]): Promise<void> => {
      isComparing = true;
      let failure: { error: unknown; waitMs: number } | undefined;
      for (const path of paths) {
        const startMs = performance.now();
        await compareOne(path).then(reload, (error: unknown) => {
          failure = { error, waitMs: RETRY_FACTOR * (performance.now() - startMs) };
        });
        if (signal.aborted) return;
      }
      setState({ error: failure?.error });
      await pause(Math.min(RETRY_MS_MAX, Math.max(EVERY_MS, failure?.waitMs ?? 0)));
      isComparing = false;
    };
    kept.compare = (paths) => void (isComparing || paths.length === 0 || compareAll(paths));
    return () => ended.abort();
  }, [round]);
  const restart = (): void => {
    kept.tokens.clear();
    setState({});
    setRound(round + 1);
  };
  return { query, examined: state.examined, error: state.error, restart };
}
