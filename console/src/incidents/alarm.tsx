import { Code } from "@connectrpc/connect";
import { Undo2 } from "lucide-preact";
import { useState } from "preact/hooks";
import type { Alarm, Incident } from "#gen/common_pb.js";
import { useAction } from "../data/action.js";
import { hasCode, recovery } from "../data/api.js";
import { useQuery } from "../data/query.js";
import { go, linkTo } from "../data/route.js";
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

/** An open alarm: what has changed since its good state, the way back, and its end. */
export function AlarmPage({ id }: { id: string }) {
  const query = useQuery(id, readOpenIncidents);
  const incident = query.data?.find((each) => each.incidentId === id);
  if (incident?.alarm) return <OpenAlarm incident={incident} alarm={incident.alarm} />;
  return (
    <>
      <PageHead title="Alarm" />
      <Loaded query={query}>
        {() => (
          <Notice tone="info">
            This alarm is closed, or you may not see it. <a href={linkTo("incidents")}>See all incidents</a>.
          </Notice>
        )}
      </Loaded>
    </>
  );
}

function OpenAlarm({ incident: { incidentId, path, createTime }, alarm }: { incident: Incident; alarm: Alarm }) {
  const { snapshot, snapshotTime, command, evidence, laterSnapshot } = alarm;
  const { mayAdminister } = useSession();
  const [isClosing, setIsClosing] = useState(false);
  const cure = {
    path: alarm.restorePath || path,
    point: { case: "asOfSnapshot", value: snapshot },
    deleteExtra: true,
  } as const;
  const back = useAction(() => preview(cure));
  const close = useAction(async () => {
    await recovery.closeIncident({ incidentId });
    go(linkTo("overview"));
  });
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
      <Problem error={back.error} />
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
          <Time at={snapshotTime} />. You get a preview first, and can undo it afterwards.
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
      <Card title="Changed since the good state">
        <Differences path={path} base={toPoint({ snapshot })} empty="Nothing differs: the tree is in its good state." />
      </Card>
      {isClosing && (
        <Dialog title="Close the alarm?" verb="Close the alarm" action={close} onClose={() => setIsClosing(false)}>
          <p class="muted">
            This deletes the snapshot of the good state, and retention may then remove its revisions. No live file
            changes. Go back first, unless the change was wanted.
          </p>
        </Dialog>
      )}
    </>
  );
}
