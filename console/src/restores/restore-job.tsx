import { useState } from "preact/hooks";
import { FileType } from "#gen/common_pb.js";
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
import { bytes, callerName, counted } from "../parts/format.js";
import { Card, PageHead } from "../parts/layout.js";
import { searchKey } from "../parts/names.js";
import { useRedraw } from "../parts/redraw.js";
import { ActionProblem, Loaded, Notice, Problem } from "../parts/status.js";
import { Badge, PathLink, Sentence, type Tone } from "../parts/text.js";
import { Caveats } from "./caveats.js";
import { preview, start, withPoint } from "./plan.js";
import { Progress } from "./progress.js";
import { ConfirmDrops, Dropped, type Drops, DropWarning, noDrops, noteDrops, Room } from "./room.js";
import { hasEnded, Point, State, titleOf } from "./summary.js";
import { UndoLimit } from "./undo-limit.js";
import { Unfinished } from "./unfinished.js";

const REPLACED = "replaced";
const NARROWED = "narrowed";
const RESTORED_NARROWED = "restored and narrowed";
const OPENED = "opened";
const PARTIAL = "partial";
const MAY_BE_WORK = "may be work";

/** A change of who can read an entry is listed apart, so that it is not lost among the other changes. */
function actionOf({ action, replaces, narrowed, opened, partial, mayBeWork, note }: RestoreItem) {
  if (action === RestoreAction.FAILED || action === RestoreAction.LEFT) return action;
  if (partial) return PARTIAL;
  if (mayBeWork) return MAY_BE_WORK;
  // A rescue names the work that it keeps. What an overwrite policy keeps has no note, and is not listed.
  if (action === RestoreAction.KEPT && !narrowed && !note) return RestoreAction.UNCHANGED;
  if (narrowed) return action === RestoreAction.KEPT ? NARROWED : RESTORED_NARROWED;
  return opened ? OPENED : replaces ? REPLACED : action;
}

/** The actions that are listed, in their order. */
const ACTIONS = new Map<ReturnType<typeof actionOf>, { done: string; planned: string; tone: Tone }>([
  [RestoreAction.FAILED, { done: "Failed", planned: "Would fail", tone: "bad" }],
  [RestoreAction.LEFT, { done: "Left alone", planned: "Leave alone", tone: "warn" }],
  [PARTIAL, { done: "Undone in part", planned: "Undo in part", tone: "warn" }],
  [MAY_BE_WORK, { done: "Taken back, may be work", planned: "Take back, may be work", tone: "warn" }],
  [OPENED, { done: "Opened", planned: "Open", tone: "warn" }],
  [NARROWED, { done: "Narrowed", planned: "Narrow", tone: "warn" }],
  [RESTORED_NARROWED, { done: "Restored and narrowed", planned: "Restore and narrow", tone: "warn" }],
  [RestoreAction.DELETED, { done: "Deleted", planned: "Delete", tone: "bad" }],
  [REPLACED, { done: "Replaced", planned: "Replace", tone: "info" }],
  [RestoreAction.RESTORED, { done: "Restored", planned: "Restore", tone: "good" }],
  [RestoreAction.KEPT, { done: "Kept", planned: "Keep", tone: "plain" }],
]);

/** What the watch of a restore has sent so far. */
interface Seen {
  cursor: string;
  progress?: RestoreProgress;
  readonly drops: Drops;
  readonly items: ReadonlyMap<ReturnType<typeof actionOf>, Group<RestoreItem & Searchable>>;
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
  const { restoreId, request, identity, appliedRestoreId, takeovers } = started;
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
        addTo(seen.items.get(actionOf(event.value)), { ...event.value, key: searchKey(event.value.path) });
      redraw();
    },
  );
  const restore = { ...started, progress: seen.progress ?? started.progress };
  const isComplete = stream.state === "ended";
  const step = nextStep(restore);
  const isRunning = !hasEnded(restore.progress?.state);
  // Each has its own error: that of Cancel means nothing once the job has ended.
  const cancel = useAction(async () => void (await recovery.cancelRestore({ restoreId })));
  const next = useAction(async (requestId) => {
    try {
      await step?.run(requestId);
    } catch (failure) {
      // Another tab may have applied the preview.
      onEnd();
      throw failure;
    }
  });
  const action = isRunning ? cancel : next;
  const [isAsking, setIsAsking] = useState(false);
  const asks = step?.isChange && Boolean(restore.progress?.contentsDropped);
  const text = isRunning ? "Cancel" : step?.text;
  const button = text && (
    <button
      key={text}
      type="button"
      class={step?.isChange ? "primary" : undefined}
      disabled={step?.isChange && !isComplete}
      aria-busy={action.isBusy}
      onClick={asks ? () => setIsAsking(true) : action.run}
    >
      {text}
    </button>
  );
  return (
    <>
      <PageHead title={titleOf(restore)} actions={button}>
        <span role="status">
          <State restore={restore} />
        </span>{" "}
        Back to: <Point restore={restore} />
        {` · by ${callerName(identity)}`}
        {takeovers > 0 && ` · taken over by another replica${takeovers > 1 ? ` ${takeovers} times` : ""}`}
      </PageHead>
      {/* If the answer to Apply was lost and the job has begun, the button is gone, and a notice leads to the job. */}
      {button && <ActionProblem action={action} />}
      <Problem error={stream.error} />
      <Unfinished restore={restore} onRefused={onEnd} />
      {asks && restore.progress && <DropWarning planId={restoreId} progress={restore.progress} />}
      {started.warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          <Sentence text={warning} />
        </Notice>
      ))}
      {appliedRestoreId && (
        <Notice tone="info">
          This preview was applied. <a href={linkTo("restores", { id: appliedRestoreId })}>See what that job did</a>.
        </Notice>
      )}
      {isPreview && step && (
        <Notice tone="info">
          A preview changes nothing. When you apply it,{" "}
          {request?.rescue && !request.makeRoom
            ? "the tree is compared anew, so damage since the preview is taken back, too."
            : "a file that has changed since the preview is left alone."}
          {Boolean(restore.progress?.filesReplaced) && !asks && " What it replaces stays in the history."}
        </Notice>
      )}
      {!isPreview && isComplete && request?.point.case === "asOfSnapshot" && (
        <AlarmLeft snapshot={request.point.value} />
      )}
      <UndoLimit restore={restore} />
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
                {item.type === FileType.DIRECTORY && <span class="muted"> (directory)</span>}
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
              const { tone, planned, done } = ACTIONS.get(actionOf(item))!;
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
            Size: (item) =>
              item.action === RestoreAction.RESTORED && item.type === FileType.FILE && bytes(item.sizeBytes),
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
  const incident = useQuery(snapshot, readOpenIncidents, 5_000).data?.find(({ alarm }) => alarm?.snapshot === snapshot);
  if (!incident) return null;
  return (
    <Notice tone="info">
      The alarm is still open. <a href={linkToAlarm(incident)}>Check the tree, and close it</a>.
    </Notice>
  );
}

/** A preview can be applied once, and a restore undone, again by a preview. */
function nextStep({ restoreId, request, progress, appliedRestoreId }: Restore) {
  if (!progress || !hasEnded(progress.state) || appliedRestoreId) return undefined;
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
