import type { DeletionSummary } from "#gen/history_service_pb.js";
import { useAction } from "../data/action.js";
import { recovery, unlessNotFound } from "../data/api.js";
import { useQuery } from "../data/query.js";
import { linkTo } from "../data/route.js";
import { counted, moment, msOf } from "../parts/format.js";
import { ActionProblem, Notice, Problem } from "../parts/status.js";
import { PathLink } from "../parts/text.js";
import { preview } from "../restores/plan.js";
import { deletionOf } from "./last-state.js";

/** Says that nothing is at a path, and leads back to the directory that was there. */
export function Gone({ path }: { path: string }) {
  const query = useQuery(path, (signal) => deletionOf(path, signal));
  if (query.data?.restoreTime) return <DeletedDirectory path={path} deletion={query.data} />;
  return (
    <>
      <Notice tone="warn">Nothing is at this path now.</Notice>
      <Problem error={query.error} />
    </>
  );
}

export function DeletedDirectory({ path, deletion }: { path: string; deletion: DeletionSummary }) {
  const point = { case: "asOfTime", value: deletion.restoreTime! } as const;
  const action = useAction(() => preview({ path, point, undelete: true }));
  const last = useQuery(path, async (signal) => ({
    movedTo: (await recovery.listRevisions({ path, pageSize: 1 }, { signal }).catch(unlessNotFound))?.revisions[0]
      ?.movedTo,
  }));
  if (!last.data && !last.error) return null;
  const movedTo = last.data?.movedTo;
  if (movedTo)
    return (
      <Notice tone="info">
        This directory was moved to {movedTo.path ? <PathLink path={movedTo.path} /> : "a path that you may not read"}.
        To move it back, undo that under <a href={linkTo("files", { path, view: "operations" })}>Operations</a>.
      </Notice>
    );
  return (
    <Notice tone="warn">
      <p>
        Nothing is at this path now. It was a directory, and history has{" "}
        <a href={linkTo("files", { path, view: "past" })}>its last state</a>.
      </p>
      <DeletedEarlier path={path} deletion={deletion} />
      <button type="button" aria-busy={action.isBusy} onClick={action.run}>
        Bring it back…
      </button>
      <ActionProblem action={action} />
    </Notice>
  );
}

/** What the last state of a deleted directory lacks. */
export function DeletedEarlier({ path, deletion }: { path: string; deletion: DeletionSummary }) {
  const { filesDeletedEarlier: files, earlierTimes } = deletion;
  if (files === 0n) return null;
  const list = linkTo("files", { path, view: "operations", tab: "deleted" });
  return (
    <p>
      That state lacks <a href={list}>{counted(files, "file")} deleted earlier</a>.
      {earlierTimes.length > 0 &&
        " A capture may have run in the middle of the deletion, so the restore then offers to add the rest, from: "}
      {earlierTimes.map(msOf).map((at, index) => (
        <span key={at}>
          {index > 0 && "; "}
          <a href={linkTo("files", { path, view: "past", at })}>{moment(at)}</a>
        </span>
      ))}
    </p>
  );
}
