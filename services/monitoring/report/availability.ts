import type { ReplicaStatus } from "./page.js";

/** One run of a replica, as assessed by the replica that builds the report. */
export interface JudgedReplica {
  readonly incarnation: string;
  /** The last status that it wrote. */
  readonly status: ReplicaStatus;
  readonly state: ReplicaStatus["state"];
  /** It has not ended, but its report is overdue. */
  readonly isSilent: boolean;
  /** The last time at which it is known to have worked. */
  readonly seenMs: number;
}

export interface Outage {
  readonly kind: "REPLICA_DEAD" | "REPLICA_SILENT" | "REDIS_UNREACHABLE";
  readonly address: string;
  readonly message: string;
  readonly incarnation?: string;
  readonly seenMs?: number;
  /** The replicas that a Redis server does not answer. */
  readonly replicas?: string[];
}

export interface AvailabilityReport {
  readonly replicasServing: number;
  readonly outages: readonly Outage[];
}

/** A replica before 0.5.0, or one that does not listen yet, reports no address. */
export const reportedAddressOf = ({ incarnation, status }: Pick<JudgedReplica, "incarnation" | "status">): string =>
  status.address ?? `${status.host}/${incarnation.slice(-4)}`;

export const hasReplicaEnded = ({ state }: JudgedReplica): boolean => state === "STOPPED" || state === "DEAD";

/** Decides which replicas and Redis servers need an operator now. */
export function availabilityOf(replicas: readonly JudgedReplica[]): AvailabilityReport {
  const oldestFirst = replicas.toSorted((left, right) => left.status.startMs - right.status.startMs);
  const serving = oldestFirst.filter(({ state, isSilent }) => state === "SERVING" && !isSilent);
  // A replica that was killed while draining was meant to stop, so it is no outage.
  const missing = unreplaced(oldestFirst).filter(
    ({ state, status, isSilent }) => isSilent || (state === "DEAD" && status.state !== "DRAINING"),
  );
  return { replicasServing: serving.length, outages: [...missing.map(replicaOutage), ...redisOutages(serving)] };
}

/**
 * The replicas that no longer serve and have no successor. No setting says how many replicas there should be, so each
 * start replaces one earlier replica: the one at the same address, or else the last one that left before the start,
 * since containers come back at new addresses. Stopped replicas take part, so that the restart of a healthy replica
 * does not hide a dead one. A replica that has never served neither replaces one nor is missed.
 */
function unreplaced(oldestFirst: readonly JudgedReplica[]): JudgedReplica[] {
  let gone: JudgedReplica[] = [];
  for (const replica of oldestFirst) {
    const { state, host, address, startMs } = replica.status;
    if (state === "RECOVERING") continue;
    const predecessor =
      gone.findLast(({ status }) => address !== undefined && status.address === address && status.host === host) ??
      gone.findLast(({ seenMs }) => seenMs <= startMs);
    gone = gone.filter((each) => each !== predecessor);
    if (replica.state !== "SERVING" || replica.isSilent)
      gone = [...gone, replica].sort((left, right) => left.seenMs - right.seenMs);
  }
  return gone;
}

/** A loopback address or a socket does not say on which host it is. */
function nameOf(replica: JudgedReplica): string {
  const address = reportedAddressOf(replica);
  const { host } = replica.status;
  return address.split(/[:/]/)[0] === host ? address : `${address} on ${host}`;
}

function replicaOutage(replica: JudgedReplica): Outage {
  const { incarnation, seenMs, isSilent } = replica;
  const finding = isSilent
    ? "is silent: it hangs, or cannot write to the volume. Check its process and its host."
    : "is dead and not replaced. Start it again, and look in its log for the reason.";
  const kind = isSilent ? "REPLICA_SILENT" : "REPLICA_DEAD";
  return {
    kind,
    address: reportedAddressOf(replica),
    incarnation,
    seenMs,
    message: `Replica ${nameOf(replica)} ${finding}`,
  };
}

function redisOutages(serving: readonly JudgedReplica[]): Outage[] {
  const servers = new Set(serving.flatMap(({ status }) => status.load?.redisUnreachable ?? []));
  return [...servers].sort().map((address) => {
    const affected = serving.filter(({ status }) => status.load?.redisUnreachable?.includes(address));
    const names = `${affected.length === 1 ? "replica" : "replicas"} ${affected.map(nameOf).join(", ")}`;
    const whom = affected.length === serving.length ? "any replica" : names;
    const message = `Redis ${address} does not answer ${whom}. Check that server and the network to it.`;
    return { kind: "REDIS_UNREACHABLE", address, replicas: affected.map(reportedAddressOf), message };
  });
}
