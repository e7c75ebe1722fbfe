import { Code, ConnectError } from "@connectrpc/connect";
import { useEffect, useRef, useState } from "preact/hooks";
import { isDisconnected, isLasting } from "./api.js";

/** The least time between two loads, however often files change. */
const PAUSE_MS = 400;
/** The wait after a connection has failed. */
export const RETRY_MS = 2_000;
const LOAD_MS_MAX = 120_000;
/** A repeated load that takes longer counts as failed until it ends: a frozen replica keeps its connections open. */
const OVERDUE_MS = 8_000;
const OVERDUE = new ConnectError(`nothing for ${OVERDUE_MS / 1_000} seconds`, Code.DeadlineExceeded);

export interface Query<T> {
  /** The last answer. It stays while a newer one loads, and after an error that may pass. */
  readonly data?: T | undefined;
  readonly error?: unknown;
  /** True if `data` should have been loaded again by now, as in a tab that was hidden. */
  readonly isStale?: boolean;
  reload(): void;
}

/**
 * Loads when `key` changes, on `reload`, and every `everyMs` while the tab is visible; one load at a time. A visible tab
 * repeats a load whose connection failed: Chromium breaks all of them when an address of its computer changes.
 */
export function useQuery<T>(key: string, load: (signal: AbortSignal) => Promise<T>, everyMs?: number): Query<T> {
  const [state, setState] = useState<{ key: string; data?: T; error?: unknown; isStale?: boolean }>({ key });
  const latest = useRef({ load, reload: (): void => undefined }).current;
  latest.load = load;
  useEffect(() => {
    const ended = new AbortController();
    let isLoading = false;
    let isWanted = false;
    let isRefused = false;
    let data: T | undefined;
    let aging: number | undefined;
    const after = (ms: number, change: { error: unknown } | { isStale: true }): number | undefined =>
      everyMs === undefined
        ? undefined
        : setTimeout(() => ended.signal.aborted || setState((now) => ({ ...now, key, data, ...change })), ms);
    const run = async (): Promise<void> => {
      isWanted = true;
      if (isLoading) return;
      isLoading = true;
      while (isWanted && !ended.signal.aborted) {
        isWanted = false;
        let error: unknown;
        const waiting = after(OVERDUE_MS, { error: OVERDUE });
        try {
          data = await latest.load(AbortSignal.any([ended.signal, AbortSignal.timeout(LOAD_MS_MAX)]));
        } catch (thrown) {
          error = thrown;
        }
        clearTimeout(waiting);
        clearTimeout(aging);
        aging = after((everyMs ?? 0) + OVERDUE_MS, { isStale: true });
        isRefused = isLasting(error);
        if (isRefused) data = undefined;
        if (!ended.signal.aborted) setState({ key, data, error });
        const isRepeated = isDisconnected(error) && !document.hidden;
        isWanted ||= isRepeated;
        await pause(isRepeated ? RETRY_MS : PAUSE_MS);
      }
      isLoading = false;
    };
    latest.reload = () => void run();
    latest.reload();
    const poll = () => document.hidden || isRefused || isLoading || latest.reload();
    const timer = everyMs === undefined ? undefined : setInterval(poll, everyMs);
    if (everyMs !== undefined) document.addEventListener("visibilitychange", poll, { signal: ended.signal });
    return () => {
      ended.abort();
      clearInterval(timer);
      clearTimeout(aging);
    };
  }, [key, everyMs, latest]);
  return { ...(state.key === key && state), reload: () => latest.reload() };
}

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export interface Pages<Page> extends Query<readonly Page[]> {
  /** Doubles the number of pages. Undefined when the list is complete. */
  readonly more: (() => void) | undefined;
}

/** The first pages of a list. Each load begins at the first one, so that the list has no hole when it has changed. */
export function usePages<Page extends { readonly nextPageToken: string }>(
  key: string,
  load: (pageToken: string, signal: AbortSignal) => Promise<Page>,
  { everyMs, count = 1 }: { everyMs?: number; count?: number } = {},
): Pages<Page> {
  const wanted = useRef({ key, count });
  if (wanted.current.key !== key) wanted.current = { key, count };
  const loadAll = async (signal: AbortSignal): Promise<Page[]> => {
    const pages = [await load("", signal)];
    while (pages.length < wanted.current.count && pages.at(-1)!.nextPageToken)
      pages.push(await load(pages.at(-1)!.nextPageToken, signal));
    return pages;
  };
  const query = useQuery(key, loadAll, everyMs);
  const more = (): void => {
    wanted.current.count = 2 * (query.data?.length ?? count);
    query.reload();
  };
  return { ...query, more: query.data?.at(-1)?.nextPageToken ? more : undefined };
}
