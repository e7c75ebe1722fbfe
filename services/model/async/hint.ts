/**
 * The result of `work`, or undefined after any error. Use it only where the caller is right without the result: for a
 * cache, a faster way with a fallback, or a detail of a message. Undefined means "not known", and never "not there".
 */
export function asHint<T>(work: Promise<T>): Promise<T | undefined>;
export function asHint<T>(work: () => T): T extends Promise<unknown> ? never : T | undefined;
export function asHint(work: Promise<unknown> | (() => unknown)): unknown {
  if (typeof work !== "function") return work.catch(() => undefined);
  try {
    return work();
  } catch {
    return undefined;
  }
}
