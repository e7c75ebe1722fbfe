/** Merges endless streams fairly, in order of arrival. The caller ends the sources through their abort signal. */
export async function* merged<T>(sources: readonly AsyncIterator<T>[]): AsyncGenerator<T> {
  // Use a queue, not Promise.race. Each race would stay attached to the pending promise of an idle source, and so keep
  // every item of a busy source in memory.
  const ready: { source: AsyncIterator<T>; next: Promise<IteratorResult<T>> }[] = [];
  let wake = (): void => undefined;
  const ask = (source: AsyncIterator<T>): void => {
    const next = source.next();
    const settled = (): void => {
      ready.push({ source, next });
      wake();
    };
    next.then(settled, settled);
  };
  for (const source of sources) ask(source);
  try {
    for (;;) {
      if (ready.length === 0)
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      for (const { source, next } of ready.splice(0)) {
        const { done, value } = await next;
        if (done) return;
        yield value;
        ask(source);
      }
    }
  } finally {
    for (const source of sources) source.return?.().catch(() => undefined);
  }
}
