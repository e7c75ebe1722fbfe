import type { DroppedContent, Restore, RestoreProgress } from "#gen/recovery_service_pb.js";
import { type Action, useAction } from "../data/action.js";
import { useSession } from "../data/session.js";
import { Dialog } from "../parts/dialog.js";
import { addTo, Filtered, type Group, groupOf, type Searchable } from "../parts/filtered.js";
import { bytes, counted } from "../parts/format.js";
import { Card } from "../parts/layout.js";
import { searchKey } from "../parts/names.js";
import { ActionProblem, Notice } from "../parts/status.js";
import { Badge, PathLink } from "../parts/text.js";
import { preview } from "./plan.js";

export type Drops = Readonly<Record<"unsure" | "damaged", Group<DroppedContent & Searchable>>>;

export const noDrops = (): Drops => ({
  unsure: groupOf("Most likely to be work", "bad"),
  damaged: groupOf("Looks damaged", "warn"),
});

export function noteDrops(drops: Drops, { dropped }: RestoreProgress): void {
  for (const each of dropped)
    addTo(each.damaged ? drops.damaged : drops.unsure, { ...each, key: searchKey(each.path) });
}

/** The space that a preview needs, and the way on for a restore that does not fit. */
export function Room({ restore: { request, progress } }: { restore: Restore }) {
  const room = progress?.room;
  if (!request || !room) return null;
  if (room.fits)
    return request.dryRun ? (
      <p class="muted">
        It needs {bytes(room.neededBytes)} of free space, and finds {bytes(room.freeBytes)}.
      </p>
    ) : null;
  const { $typeName: _, ...same } = request;
  const mayHelp = !request.makeRoom && !request.targetPath && request.point.case?.startsWith("asOf");
  return mayHelp && room.neededBytes > room.freeBytes ? <MakeRoom wanted={{ ...same, requestId: "" }} /> : null;
}

export function MakeRoom({ wanted }: { wanted: Parameters<typeof preview>[0] }) {
  const { mayAdminister } = useSession();
  const action = useAction(() => preview({ ...wanted, makeRoom: true }));
  return (
    <Notice tone="info">
      <p>
        An administrator can make room: the restore then keeps what fits, and the rest of what other programs wrote is
        saved to another disk, or else dropped for good. A preview shows how much that is.
      </p>
      {mayAdminister && (
        <button type="button" aria-busy={action.isBusy} onClick={action.run}>
          Make room…
        </button>
      )}
      <ActionProblem action={action} />
    </Notice>
  );
}

export const Dropped = ({ drops, isPreview }: { drops: Drops; isPreview: boolean }) => (
  <Card title={isPreview ? "What would be dropped for good" : "What was dropped from the volume"}>
    <Filtered
      groups={[drops.unsure, drops.damaged]}
      columns={{
        Path: ({ path }) => <PathLink path={path} />,
        Content: ({ revision }) => (revision > 0n ? `revision ${revision}` : "never stored"),
        Guess: ({ damaged }) => (
          <Badge tone={damaged ? "warn" : "bad"}>{damaged ? "Looks damaged" : "May be work"}</Badge>
        ),
        Size: ({ sizeBytes }) => bytes(sizeBytes),
      }}
      right={["Size"]}
      empty="Nothing that you may read."
    />
  </Card>
);

/** The way to apply a preview that loses nothing, and what the other way costs. */
export const DropWarning = ({ planId, progress }: { planId: string; progress: RestoreProgress }) => (
  <>
    <Notice tone="info">
      <p>
        To lose nothing, run <code>safefile apply-plan {planId} --save-to DIRECTORY</code>. It first copies all that
        would be dropped, and needs up to {bytes(progress.bytesDropped)} on another disk.
      </p>
    </Notice>
    <Notice tone="bad">
      If you apply the preview here, all dropped contents are gone for good. Their order is a guess: any of them may be
      somebody's work.
    </Notice>
  </>
);

export const ConfirmDrops = ({
  planId,
  progress,
  ...rest
}: {
  planId: string;
  progress: RestoreProgress;
  action: Action;
  onClose(): void;
}) => (
  <Dialog title="Drop data to make room?" verb="Drop and restore" {...rest}>
    <DropWarning planId={planId} progress={progress} />
    <p class="muted">
      In all, it drops {counted(progress.contentsDropped, "content")} of other programs, with{" "}
      {bytes(progress.bytesDropped)}. No undo brings them back.
    </p>
  </Dialog>
);
