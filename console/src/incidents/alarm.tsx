import { Code } from "@connectrpc/connect";
import { Undo2 } from "lucide-preact";
import { useState } from "preact/hooks";
import type { Alarm, Incident } from "#gen/common_pb.js";
import type { AlarmRemains, CloseIncidentResponse } from "#gen/recovery_service_pb.js";
import { useAction } from "../data/action.js";
import { hasCode, recovery } from "../data/api.js";
import { useQuery } from "../data/query.js";
import { linkTo } from "../data/route.js";
import { useSession } from "../data/session.js";
import { Dialog } from "../parts/dialog.js";
import { count, counted, visible } from "../parts/format.js";
import { Card, PageHead } from "../parts/layout.js";
import { Loaded, Notice, Problem } from "../parts/status.js";
import { Time } from "../parts/text.js";
import { Differences } from "../past/differences.js";
import { toPoint } from "../past/point.js";
import { preview } from "../restores/plan.js";
import { MakeRoom } from "../restores/room.js";
import { readOpenIncidents } from "./open-incidents.js";

export const linkToAlarm = ({ incidentId }: Incident): string => linkTo("incidents", { id: incidentId });

export function findingOf(path: string, { gone, files, filesDeleted, filesRewritten }: Alarm): string {
  const tree = visible(path) || "the volume";
  if (gone) return `The tree ${tree} is gone, with ${counted(files, "file")}.`;
  return `Other programs have deleted ${count(filesDeleted)} and rewritten ${count(filesRewritten)} of the ${count(files)} files in ${tree}.`;
}

const REFRESH_MS = 5_000;

/** The alarm `id`, and if that is closed, the open one that has replaced it. */
async function readAlarm(id: string, signal: AbortSignal): Promise<{ incident?: Incident; successor?: Incident }> {
  const open = await readOpenIncidents(signal);
  const isIt = ({ incidentId }: Incident): boolean => incidentId === id;
  const incident =
    open.find(isIt) ?? (await recovery.listIncidents({ pageSize: 1_000 }, { signal })).incidents.find(isIt);
  if (!incident?.alarm) return {};
  const successor = open.find((each) => !isIt(each) && each.alarm?.snapshot === incident.alarm?.snapshot);
  return { incident, ...(successor && { successor }) };
}

/** An alarm: what has changed since its good state, the way back, and its end. */
export function AlarmPage({ id }: { id: string }) {
  const query = useQuery(id, (signal) => readAlarm(id, signal), REFRESH_MS);
  const [closed, setClosed] = useState<CloseIncidentResponse>();
  const { incident, successor } = query.data ?? {};
  if (closed?.incident?.incidentId === id && closed.remains)
    return <ClosedAlarm incident={closed.incident} remains={closed.remains} />;
  if (incident?.alarm && !incident.resolveTime && !successor)
    return <OpenAlarm key={id} incident={incident} alarm={incident.alarm} error={query.error} onClosed={setClosed} />;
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
              This alarm is closed{incident ? "" : ", or you may not see it"}.{" "}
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

function ClosedAlarm({ incident: { path, alarm }, remains }: { incident: Incident; remains: AlarmRemains }) {
  const { filesDiffering, filesDamaged, complete, expireTime } = remains;
  const snapshot = alarm?.snapshot ?? "";
  const back = useAction(() => preview(rescueOf(path, snapshot)));
  const isMended = complete && filesDamaged === 0n;
  const actions = !isMended && (
    <button type="button" class="primary" aria-busy={back.isBusy} onClick={back.run}>
      <Undo2 /> Go back…
    </button>
  );
  return (
    <>
      <PageHead title="The alarm is closed" actions={actions} />
      <Problem error={back.error} />
      <Notice tone={isMended ? "info" : "warn"}>
        {complete ? "" : "The comparison did not end, so there may be more. "}
        {complete && filesDiffering === 0n
          ? "No file differs from the good state."
          : `Still different from the good state: ${counted(filesDiffering, "file")}. Missing, damaged or in doubt: ${count(filesDamaged)}.`}
      </Notice>
      <Notice tone="info">
        <a href={linkTo("files", { path, view: "past", snapshot })}>The good state</a> stays until{" "}
        <Time at={expireTime} />.
      </Notice>
    </>
  );
}

interface OpenAlarmProps {
  readonly incident: Incident;
  readonly alarm: Alarm;
  /** Why the last refresh has failed. */
  readonly error: unknown;
  onClosed(answer: CloseIncidentResponse): void;
}

function OpenAlarm({ incident: { incidentId, path, createTime }, alarm, error, onClosed }: OpenAlarmProps) {
  const { snapshot, snapshotTime, command, evidence, laterSnapshot } = alarm;
  const { mayAdminister } = useSession();
  const [isClosing, setIsClosing] = useState(false);
  const [comparison, setComparison] = useState(0);
  const cure = rescueOf(path, snapshot);
  const back = useAction(() => preview(cure));
  const close = useAction(async () => onClosed(await recovery.closeIncident({ incidentId })));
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
      <Problem error={back.error ?? error} />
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
          {mayAdminister ? "Close the alarm." : "Have an administrator close the alarm."} If the change was wanted, that
          is the only step.
        </li>
      </ol>
      <Card
        title="Changed since the good state"
        actions={
          <button type="button" onClick={() => setComparison(comparison + 1)}>
            Compare again
          </button>
        }
      >
        <Differences
          key={comparison}
          path={path}
          base={toPoint({ snapshot })}
          empty="Nothing differs: the tree is in its good state."
        />
      </Card>
      {isClosing && (
        <Dialog title="Close the alarm?" verb="Close the alarm" action={close} onClose={() => setIsClosing(false)}>
          <p class="muted">
            No live file changes. The good state stays for 30 days, but retention may remove the sound revisions of
            newer files. Go back first, unless the change was wanted.
          </p>
        </Dialog>
      )}
    </>
  );
}
