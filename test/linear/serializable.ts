export interface Span {
  readonly start: number;
  /** Infinity for a transaction without an answer. */
  readonly end: number;
}

export interface Read extends Span {
  readonly accounts: readonly { readonly revision: number; readonly transfer: string }[];
}

/**
 * Whether reads and transactions are strictly serializable: linearizable, with all accounts as one object. Each
 * transaction builds on a recorded read, and a last read follows all, so the reads show who wrote each revision. No search
 * is needed then: an order exists exactly if the graph of dependencies and real time has no cycle.
 */
export function isSerializable(reads: readonly Read[], transfers: ReadonlyMap<string, Span>): boolean {
  const writers = new Map<string, Span>();
  for (const { accounts } of reads)
    for (const [at, { revision, transfer }] of accounts.entries()) {
      const writer = transfers.get(transfer);
      if (!writer || (writers.get(`${at} ${revision}`) ?? writer) !== writer) return false;
      writers.set(`${at} ${revision}`, writer);
    }
  const committed = new Set(writers.values());
  if ([...transfers.values()].some((each) => each.end < Infinity && !committed.has(each))) return false;

  const edges: [object, object][] = [];
  for (const read of reads)
    for (const [at, { revision }] of read.accounts.entries()) {
      edges.push([writers.get(`${at} ${revision}`) as Span, read]);
      const next = writers.get(`${at} ${revision + 1}`);
      if (next) edges.push([read, next]);
    }
  const moments = [...reads, ...committed].flatMap((call) => {
    const [start, end] = [{ time: call.start }, { time: Math.min(call.end + 0.5, Number.MAX_VALUE) }];
    edges.push([start, call], [call, end]);
    return [start, end];
  });
  moments.sort((left, right) => left.time - right.time);
  for (let at = 1; at < moments.length; at++) edges.push([moments[at - 1]!, moments[at]!]);
  return isAcyclic(edges);
}

function isAcyclic(edges: readonly [object, object][]): boolean {
  const outgoing = Map.groupBy(edges, ([from]) => from);
  const incoming = Map.groupBy(edges, ([, to]) => to);
  const free = [...outgoing.keys()].filter((node) => !incoming.has(node));
  for (const node of free)
    for (const [, to] of outgoing.get(node) ?? []) {
      incoming.get(to)?.pop();
      if (incoming.get(to)?.length === 0 && incoming.delete(to)) free.push(to);
    }
  return incoming.size === 0;
}
