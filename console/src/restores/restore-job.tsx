import { durationMs } from "@bufbuild/protobuf/wkt";
import { useState } from "preact/hooks";
import {
  type Restore,
  RestoreAction,
  type RestoreItem,
  type RestoreProgress,
  RestoreState,
} from "#gen/recovery_service_pb.js";
import { useAction } from "../data/action.js";
import { recovery } from "../data/api.js";
import { useQuery } from "../data/query.js";
import { linkTo } from "../data/route.js";
import { useStream } from "../data/stream.js";
import { Unsteady } from "../files/revision.js";
import { linkToAlarm } from "../incidents/alarm.js";
import { readOpenIncidents } from "../incidents/open-incidents.js";
import { addTo, Filtered, type Group, groupOf, type Searchable } from "../parts/filtered.js";
import { bytes, callerName, count, counted, duration, visible } from "../parts/format.js";
import { Card, Figure, PageHead } from "../parts/layout.js";
import { searchKey } from "../parts/names.js";
import { useRedraw } from "../parts/redraw.js";
import { ActionProblem, Loaded, Notice, Problem } from "../parts/status.js";
import { Badge, PathLink, Sentence, type Tone } from "../parts/text.js";
import { Caveats } from "./caveats.js";
import { preview, start, withPoint } from "./plan.js";
import { ConfirmDrops, Dropped, type Drops, DropWarning, noDrops, noteDrops, Room } from "./room.js";
import { hasEnded, Point, State, titleOf } from "./summary.js";

/** The actions that are listed, in their order. */
const ACTIONS = new Map<RestoreAction, { done: string; planned: string; tone: Tone }>([
  [RestoreAction.FAILED, { done: "Failed", planned: "Would fail", tone: "bad" }],
  [RestoreAction.LEFT, { done: "Left alone", planned: "Leave alone", tone: "warn" }],
  [RestoreAction.DELETED, { done: "Deleted", planned: "Delete", tone: "bad" }],
  [RestoreAction.RESTORED, { done: "Restored", planned: "Restore", tone: "good" }],
]);

/** What the watch of a restore has sent so far. */
interface Seen {
  cursor: string;
  progress?: RestoreProgress;
  readonly drops: Drops;
  readonly items: ReadonlyMap<RestoreAction, Group<RestoreItem & Searchable>>;
}

/** A restore or its preview, while it runs and afterwards. */
export function RestoreJob({ restoreId }: { restoreId: string }) {
  const query = useQuery(restoreId, async (signal) =>
    withPoint((await recovery.getRestore({ restoreId }, { signal })).restore!, [], signal),
  );
  return (
    <>
      {!query.data && <PageHead title="Restore" />}
      <Loaded query={query}>{(restore) => <Job started={restore} onEnd={query.reload} />}</Loaded>
    </>
  );
}

function Job({ started, onEnd }: { started: Restore; onEnd(): void }) {
  const { restoreId, request, identity, error } = started;
  const isPreview = request?.dryRun ?? false;
  const [seen] = useState<Seen>(() => ({
    cursor: "",
    drops: noDrops(),
    items: new Map(
      [...ACTIONS].map(([action, { planned, done, tone }]) => [action, groupOf(isPreview ? planned : done, tone)]),
    ),
  }));
  const redraw = useRedraw();
  const stream = useStream(
    (signal) => recovery.watchRestore({ restoreId, cursor: seen.cursor }, { signal }),
    ({ cursor, event }) => {
      seen.cursor = cursor;
      if (event.case === "progress") seen.progress = event.value;
      if (event.case === "progress") noteDrops(seen.drops, event.value);
      if (event.case === "progress" && hasEnded(event.value.state)) onEnd();
      if (event.case === "item")
        addTo(seen.items.get(event.value.action), { ...event.value, key: searchKey(event.value.path) });
      redraw();
    },
  );
  const restore = { ...started, progress: seen.progress ?? started.progress };
  const isComplete = stream.state === "ended";
  const step = nextStep(restore);
  const action = useAction(async (requestId) => step?.run(requestId));
  const [isAsking, setIsAsking] = useState(false);
  const asks = step?.isChange && Boolean(restore.progress?.contentsDropped);
  const button = step && (
    <button
      key={step.text}
      type="button"
      class={step.isChange ? "primary" : undefined}
      disabled={step.isChange && !isComplete}
      aria-busy={action.isBusy}
      onClick={asks ? () => setIsAsking(true) : action.run}
    >
      {step.text}
    </button>
  );
  return (
    <>
      <PageHead title={titleOf(restore)} actions={button}>
        <span role="status">
          <State restore={restore} />
        </span>{" "}
        Back to: <Point restore={restore} />
        {request?.targetPath && ` · into ${visible(request.targetPath)}`} · by {callerName(identity)}
      </PageHead>
      <ActionProblem action={action} />
      <Problem error={stream.error ?? error?.message} />
      {!error && restore.progress?.incompleteError && (
        <Notice tone="warn">{restore.progress.incompleteError.message}</Notice>
      )}
      {asks && restore.progress && <DropWarning planId={restoreId} progress={restore.progress} />}
      {started.warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          {warning}
        </Notice>
      ))}
      {isPreview && (
        <Notice tone="info">
          A preview changes nothing. When you apply it, a file that has changed since the preview is left alone.
        </Notice>
      )}
      {!isPreview && isComplete && request?.point.case === "asOfSnapshot" && (
        <AlarmLeft snapshot={request.point.value} />
      )}
      {restore.progress && <Caveats progress={restore.progress} />}
      {restore.progress && <Progress progress={restore.progress} isPreview={isPreview} />}
      <Room restore={restore} />
      {isAsking && restore.progress && (
        <ConfirmDrops
          planId={restoreId}
          progress={restore.progress}
          action={action}
          onClose={() => setIsAsking(false)}
        />
      )}
      {Boolean(restore.progress?.contentsDropped) && <Dropped drops={seen.drops} isPreview={isPreview} />}
      <Card title={isPreview ? "What would change" : "What changed"}>
        <Filtered
          groups={[...seen.items.values()]}
          columns={{
            Path: (item) => (
              <div>
                <PathLink path={item.path} />
                {item.unsteady && (
                  <>
                    {" "}
                    <Unsteady />
                  </>
                )}
                <small>
                  <Sentence text={item.error?.message ?? item.note} />
                </small>
              </div>
            ),
            Action: (item) => {
              const { tone, planned, done } = ACTIONS.get(item.action)!;
              return <Badge tone={tone}>{isPreview ? planned : done}</Badge>;
            },
            From: ({ path, sourceRevision: to, sizeBytes }) => {
              if (to === 0n) return null;
              const text = `revision ${to}`;
              return request?.targetPath || sizeBytes === 0n ? (
                text
              ) : (
                <a href={linkTo("files", { path, to, tab: "content" })}>{text}</a>
              );
            },
            Size: (item) => item.action === RestoreAction.RESTORED && bytes(item.sizeBytes),
          }}
          right={["Size"]}
          empty={isComplete ? "Nothing." : "Nothing so far."}
        />
      </Card>
    </>
  );
}

/** After the way back of an alarm, the alarm is still to be closed. */
function AlarmLeft({ snapshot }: { snapshot: string }) {
  const incident = useQuery(snapshot, readOpenIncidents).data?.find(({ alarm }) => alarm?.snapshot === snapshot);
  if (!incident) return null;
  return (
    <Notice tone="info">
      The alarm is still open. <a href={linkToAlarm(incident)}>Check the tree, and close it</a>.
    </Notice>
  );
}

/** A running job can be cancelled, a preview applied, and a restore undone, again by a preview. */
function nextStep({ restoreId, request, progress }: Restore) {
  if (!progress || !hasEnded(progress.state))
    return { text: "Cancel", run: async () => void (await recovery.cancelRestore({ restoreId })) };
  const changes = progress.filesRestored + progress.filesDeleted;
  if (changes === 0n || progress.room?.fits === false) return undefined;
  if (!request?.dryRun) {
    const undo = { path: request?.targetPath || request?.path, tree: request?.tree ?? true };
    return { text: "Undo…", run: () => preview({ ...undo, point: { case: "undo", value: { restoreId } } }) };
  }
  if (progress.state === RestoreState.FAILED || progress.state === RestoreState.CANCELLED) return undefined;
  return {
    text: `Apply ${counted(changes, "change")}`,
    isChange: true,
    run: (requestId: string) => start({ requestId, point: { case: "planId", value: restoreId } }),
  };
}

function Progress({ progress, isPreview }: { progress: RestoreProgress; isPreview: boolean }) {
  const { counting, filesProcessed, filesTotal, bytesProcessed, bytesTotal, remainingDuration } = progress;
  return (
    <>
      {!hasEnded(progress.state) && (
        <div class="card padded">
          <progress aria-label="Progress" max={Number(filesTotal)} value={Number(filesProcessed)} />
          {counting
            ? `Selecting files: ${count(progress.filesExamined)} examined`
            : `${count(filesProcessed)} of ${counted(filesTotal, "file")} · ` +
              `${bytes(bytesProcessed)} of ${bytes(bytesTotal)}`}
          {remainingDuration && ` · about ${duration(durationMs(remainingDuration))} left`}
          <small>{visible(progress.currentPath)}</small>
        </div>
      )}
      <dl class="figures">
        <Figure title={isPreview ? "To restore" : "Restored"} value={count(progress.filesRestored)} />
        <Figure title={isPreview ? "To delete" : "Deleted"} value={count(progress.filesDeleted)} />
        <Figure title="Unchanged" value={count(progress.filesSkipped)} />
        <Figure title="Left alone" value={count(progress.filesLeft)} />
        <Figure title="Failed" value={count(progress.filesFailed)} />
      </dl>
    </>
  );
}
