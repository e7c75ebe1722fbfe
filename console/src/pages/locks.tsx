import { durationMs } from "@bufbuild/protobuf/wkt";
import { useState } from "preact/hooks";
import {
  type GetWaitGraphResponse,
  type ListLocksResponse,
  type Lock,
  LockMode,
  type LockOwner,
  LockScope,
  type LockTarget,
  type WaitEdge,
} from "#gen/lock_service_pb.js";
import { useAction } from "../data/action.js";
import { locks } from "../data/api.js";
import { usePages, useQuery } from "../data/query.js";
import { useSession } from "../data/session.js";
import { Dialog } from "../parts/dialog.js";
import { callerName, count, duration, msOf, visible } from "../parts/format.js";
import { Card, PageHead } from "../parts/layout.js";
import { Loaded, Notice } from "../parts/status.js";
import { Table } from "../parts/table.js";
import { Badge, PathLink, Time } from "../parts/text.js";

const EVERY_MS = 2_000;
const TARGETS_MAX = 5;

const locksOf = (pages: readonly ListLocksResponse[]): Lock[] =>
  pages.flatMap((page) => page.locks.flatMap(({ lock }) => lock ?? []));

export function Locks() {
  const held = usePages("", (pageToken, signal) => locks.listLocks({ pageToken }, { signal }), { everyMs: EVERY_MS });
  const graph = useQuery("", (signal) => locks.getWaitGraph({}, { signal }), EVERY_MS);
  const { mayAdminister } = useSession();
  const [breaking, setBreaking] = useState<Lock>();
  const close = (): void => {
    setBreaking(undefined);
    held.reload();
    graph.reload();
  };
  return (
    <>
      <PageHead title="Locks">The locks of clients and the leases of operations, at all replicas.</PageHead>
      <Card title="Who waits for whom">
        <Loaded query={graph}>{(data) => <Waits graph={data} held={locksOf(held.data ?? [])} />}</Loaded>
      </Card>
      <Card title="Held now">
        <Loaded query={held}>
          {(pages) => (
            <Table
              rows={locksOf(pages)}
              keyOf={(lock) => lock.lockId}
              columns={{
                Paths: (lock) => <Targets lock={lock} />,
                Holder: (lock) => <Owner owner={lock.owner} lock={lock} />,
                Since: (lock) => <Time at={lock.acquireTime} />,
                "Ends in": (lock) => lock.remaining && duration(durationMs(lock.remaining)),
                Waiting: (lock) => count(lock.waiters),
                ...(mayAdminister && {
                  Action: (lock: Lock) => (
                    <button type="button" onClick={() => setBreaking(lock)}>
                      Break…
                    </button>
                  ),
                }),
              }}
              right={["Ends in", "Waiting", "Action"]}
              empty="No path that you may see is locked."
              more={held.more}
            />
          )}
        </Loaded>
      </Card>
      {breaking && <BreakDialog lock={breaking} onClose={close} />}
    </>
  );
}

/** The lock that a party's call has acquired, if its trace has only one. The graph lacks lock ids and identities. */
function lockOf(party: LockOwner | undefined, held: readonly Lock[]): Lock | undefined {
  if (!party?.traceId || party.operationId) return undefined;
  const found = held.filter(({ owner }) => owner?.traceId === party.traceId && owner.name === party.name);
  return found.length === 1 ? found[0] : undefined;
}

function Waits({ graph, held }: { graph: GetWaitGraphResponse; held: readonly Lock[] }) {
  const { parties, edges, cycles, snapshotTime, truncated } = graph;
  const owners = new Map(parties.map(({ partyId, owner }) => [partyId, owner]));
  const holder = (owner: LockOwner | undefined) => <Owner owner={owner} lock={lockOf(owner, held)} />;
  const deadlocked = new Set(cycles.flatMap(({ partyIds }) => partyIds));
  // A client that waits for its turn at a lock, as the standby of a leader does all day, holds up no change.
  const isStandby = (edge: WaitEdge): boolean =>
    !deadlocked.has(edge.waiterPartyId) && !owners.get(edge.waiterPartyId)?.operationId;
  const toneOf = (edge: WaitEdge) => (isStandby(edge) ? "plain" : deadlocked.has(edge.waiterPartyId) ? "bad" : "warn");
  return (
    <>
      {truncated && <Notice tone="warn">More calls wait than fit into this list.</Notice>}
      {cycles.length > 0 && <Notice tone="warn">Callers wait for each other. Safefile ends one of their waits.</Notice>}
      <Table
        rows={[...edges.filter((edge) => !isStandby(edge)), ...edges.filter(isStandby)]}
        keyOf={(edge) => `${edge.waiterPartyId} ${edge.holderPartyId} ${edge.target?.path}`}
        columns={{
          Caller: (edge) => <Owner owner={owners.get(edge.waiterPartyId)} />,
          "Waits for": (edge) => holder(owners.get(edge.holderPartyId)),
          "To get": (edge) => edge.target && <Target target={edge.target} />,
          "So far": (edge) => (
            <Badge tone={toneOf(edge)}>
              {isStandby(edge) && "Stands by, "}
              {deadlocked.has(edge.waiterPartyId) && "Deadlock, "}
              {duration(Math.max(0, msOf(snapshotTime) - msOf(edge.waitStartTime)))}
            </Badge>
          ),
        }}
        right={["So far"]}
        empty="No call waits for a lock."
      />
    </>
  );
}

/** An owner without a name is shown by an id that the commands and the traces have, too. */
function Owner({ owner, lock }: { owner: LockOwner | undefined; lock?: Lock | undefined }) {
  const { name = "", identity = "", operationId = "", traceId = "" } = lock?.owner ?? owner ?? {};
  const isOperation = operationId !== "" && !lock?.clientLock;
  const kind = isOperation ? "Operation" : lock?.clientLock === false ? "Safefile job" : "Unnamed caller";
  const id = isOperation ? operationId : lock ? `lock ${lock.lockId}` : traceId && `trace ${traceId}`;
  return (
    <div>
      <strong>{visible(name) || kind}</strong>
      <small>{visible([identity, !name && id].filter(Boolean).join(" · "))}</small>
    </div>
  );
}

const Target = ({ target: { path, scope, mode } }: { target: LockTarget }) => (
  <div>
    <PathLink path={path} /> {scope === LockScope.SUBTREE && <Badge>and all below</Badge>}{" "}
    {mode === LockMode.SHARED && <Badge tone="info">shared</Badge>}
  </div>
);

function Targets({ lock: { targets, targetsLeftOut } }: { lock: Lock }) {
  const others = Math.max(0, targets.length - TARGETS_MAX) + targetsLeftOut;
  return (
    <div>
      {targets.slice(0, TARGETS_MAX).map(({ target }) => target && <Target key={target.path} target={target} />)}
      {others > 0 && <small>and {count(others)} more</small>}
    </div>
  );
}

function BreakDialog({ lock, onClose }: { lock: Lock; onClose(): void }) {
  const { lockId, owner } = lock;
  const [reason, setReason] = useState("");
  const action = useAction((requestId) => locks.breakLock({ lockId, reason: reason.trim(), requestId }).then(onClose));
  const title = `Break the lock of ${callerName(owner?.name || owner?.identity || "")}?`;
  return (
    <Dialog title={title} verb="Break the lock" action={action} isReady={reason.trim() !== ""} onClose={onClose}>
      <Targets lock={lock} />
      <p class="muted">
        Its holder can change nothing more under it. Safefile records an incident with your name and reason.
      </p>
      <label>
        Reason
        <input required maxLength={512} value={reason} onInput={(event) => setReason(event.currentTarget.value)} />
      </label>
    </Dialog>
  );
}
