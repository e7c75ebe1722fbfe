import { Code } from "@connectrpc/connect";
import { Undo2 } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import type { Alarm, Incident } from "#gen/common_pb.js";
import type { AlarmRemains } from "#gen/recovery_service_pb.js";
import { useAction } from "../data/action.js";
import { hasCode, recovery } from "../data/api.js";
import { type Query, useQuery } from "../data/query.js";
import { linkTo } from "../data/route.js";
import { useSession } from "../data/session.js";
import { count, counted, visible } from "../parts/format.js";
import { Card, PageHead } from "../parts/layout.js";
import { Loaded, Notice, Problem } from "../parts/status.js";
import { Time } from "../parts/text.js";
import { Differences } from "../past/differences.js";
import { toPoint } from "../past/point.js";
import { preview } from "../restores/plan.js";
import { MakeRoom } from "../restores/room.js";
import { readOpenIncidents } from "./open-incidents.js";
import { CloseDialog, COUNTING_POLL_MS, Count, RemainingFiles } from "./remains.js";

export const linkToAlarm = ({ incidentId }: Incident): string => linkTo("incidents", { id: incidentId });

export function findingOf(path: string, { gone, files, filesDeleted, filesRewritten }: Alarm): string {
  const tree = visible(path) || "the volume";
  if (gone) return `The tree ${tree} is gone, with ${counted(files, "file")}.`;
  return `Other programs have deleted ${count(filesDeleted)} and rewritten ${count(filesRewritten)} of the ${count(files)} files in ${tree}.`;
}

const REFRESH_MS = 5_000;

/** The alarm `id` with its remains, and if it is closed, the open one that has replaced it. */
async function readAlarm(id: string, signal: AbortSignal) {
  const { incidents, remains } = await recovery.listIncidents({ alarmId: id }, { signal });
  const [incident] = incidents;
  const open = incident && !remains ? await readOpenIncidents(signal) : [];
  const successor = open.find((each) => each.incidentId !== id && each.alarm?.snapshot === incident?.alarm?.snapshot);
  return { incident, remains, successor };
}

/** An alarm: what has changed since its good state, the way back, and what remains after its end. */
export function AlarmPage({ id }: { id: string }) {
  const [isCounting, setIsCounting] = useState(false);
  const query = useQuery(id, (signal) => readAlarm(id, signal), isCounting ? COUNTING_POLL_MS : REFRESH_MS);
  const { incident, remains, successor } = query.data ?? {};
  useEffect(() => setIsCounting(remains?.counting ?? false), [remains?.counting]);
  if (incident?.alarm && remains?.expireTime)
    return <ClosedAlarm key={id} incident={incident} alarm={incident.alarm} remains={remains} query={query} />;
  if (incident?.alarm && !incident.resolveTime && !successor)
    return <OpenAlarm key={id} incident={incident} alarm={incident.alarm} query={query} />;
  return (
    <>
      <PageHead title="Alarm" />
      <Loaded query={query}>
        {() =>
          successor ? (
            <Notice tone="bad">
              The damage has gone on, so <a href={linkToAlarm(successor)}>a newer alarm</a> has replaced this one.
            </Notice>
          ) : (
            <Notice tone="info">
              This alarm is closed{incident ? ", and its good state is gone" : ", or you may not see it"}.{" "}
              <a href={linkTo("incidents")}>See all incidents</a>.
            </Notice>
          )
        }
      </Loaded>
    </>
  );
}

const rescueOf = (path: string, snapshot: string) =>
  ({ path, point: { case: "asOfSnapshot", value: snapshot }, rescue: true }) as const;

interface AlarmProps {
  readonly incident: Incident;
  readonly alarm: Alarm;
  /** What keeps the page up to date. */
  readonly query: Query<unknown>;
}

function ClosedAlarm({ incident, alarm, remains, query }: AlarmProps & { readonly remains: AlarmRemains }) {
  const { incidentId, path } = incident;
  const { snapshot, unsettled } = alarm;
  const { mayAdminister } = useSession();
  const [isAccepting, setIsAccepting] = useState(false);
  const cure = rescueOf(path, snapshot);
  const back = useAction(() => preview(cure));
  const recount = useAction(() => recovery.closeIncident({ incidentId, dryRun: true }).then(query.reload));
  const actions = (
    <>
      {mayAdminister && (
        <button type="button" aria-busy={recount.isBusy || remains.counting} onClick={recount.run}>
          Count again
        </button>
      )}
      {mayAdminister && unsettled && (
        <button type="button" onClick={() => setIsAccepting(true)}>
          Accept…
        </button>
      )}
      <button type="button" class={unsettled ? "primary" : undefined} aria-busy={back.isBusy} onClick={back.run}>
        <Undo2 /> Go back…
      </button>
    </>
  );
  return (
    <>
      <PageHead title="The alarm is closed" actions={actions}>
        {findingOf(path, alarm)}
      </PageHead>
      <Problem error={back.error ?? recount.error ?? query.error} />
      {hasCode(back.error, Code.ResourceExhausted) && <MakeRoom wanted={cure} />}
      {unsettled && <Notice tone="bad">The tree does not count as safe until its files are mended or accepted.</Notice>}
      {remains.returned && <Notice tone="info">It has ended by itself, because the lost files came back.</Notice>}
      {remains.accepted && <Notice tone="info">An administrator has accepted the files that remained.</Notice>}
      {remains.counting && (
        <p class="more loading" role="status">
          Counting the damaged files. That goes on if you leave this page…
        </p>
      )}
      <Count remains={remains} />
      <Notice tone="info">
        <a href={linkTo("files", { path, view: "past", snapshot })}>The good state</a> stays until{" "}
        <Time at={remains.expireTime} />.
      </Notice>
      {remains.filesDamaged > 0n && (
        <Card title="Remaining files">
          <RemainingFiles remains={remains} />
        </Card>
      )}
      {isAccepting && (
        <CloseDialog
          incidentId={incidentId}
          isClosed
          onClose={() => {
            setIsAccepting(false);
            query.reload();
          }}
        />
      )}
    </>
  );
}

function OpenAlarm({ incident: { incidentId, path, createTime }, alarm, query }: AlarmProps) {
  const { snapshot, snapshotTime, command, evidence, laterSnapshot } = alarm;
  const { mayAdminister } = useSession();
  const [isClosing, setIsClosing] = useState(false);
  const cure = rescueOf(path, snapshot);
  const back = useAction(() => preview(cure));
  const actions = (
    <>
      {mayAdminister && (
        <button type="button" onClick={() => setIsClosing(true)}>
          Close the alarm…
        </button>
      )}
      <button type="button" class="primary" aria-busy={back.isBusy} onClick={back.run}>
        <Undo2 /> Go back…
      </button>
    </>
  );
  return (
    <>
      <PageHead title={`Alarm in ${visible(path) || "the volume"}`} actions={actions}>
        Open since <Time at={createTime} />
      </PageHead>
      <Problem error={back.error ?? query.error} />
      {hasCode(back.error, Code.ResourceExhausted) && <MakeRoom wanted={cure} />}
      <Notice tone="bad">{findingOf(path, alarm)}</Notice>
      {evidence.map(({ description }) => (
        <Notice key={description} tone="info">
          {visible(description)}
        </Notice>
      ))}
      <ol class="card steps">
        <li>Stop the program that does this. Safefile does not stop it.</li>
        <li>
          <strong>Go back…</strong> to <a href={linkTo("files", { path, view: "past", snapshot })}>the good state</a> of{" "}
          <Time at={snapshotTime} />. That compares the tree anew, mends all damage so far, and keeps newer work. You
          get a preview first, and can undo it afterwards.
          <small>
            In a shell: <code>{visible(command)}</code>
          </small>
          {laterSnapshot && (
            <small>
              <a href={linkTo("files", { path, view: "past", snapshot: laterSnapshot })}>A later state</a> has newer
              work, and part of the damage.
            </small>
          )}
        </li>
        <li>
          {mayAdminister ? "Close the alarm." : "Have an administrator close the alarm."} If the change was wanted, only
          do that, and accept its files.
        </li>
      </ol>
      <Card title="Changed since the good state">
        <Differences
          path={path}
          base={toPoint({ snapshot })}
          empty="Nothing differed: the tree was in its good state."
        />
      </Card>
      {isClosing && (
        <CloseDialog
          incidentId={incidentId}
          isClosed={false}
          onClose={() => {
            setIsClosing(false);
            query.reload();
          }}
        />
      )}
    </>
  );
}
