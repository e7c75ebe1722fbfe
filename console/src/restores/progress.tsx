import { durationMs } from "@bufbuild/protobuf/wkt";
import type { RestoreProgress } from "#gen/recovery_service_pb.js";
import { linkTo } from "../data/route.js";
import { bytes, count, counted, duration, visible } from "../parts/format.js";
import { Figure } from "../parts/layout.js";
import { hasEnded } from "./summary.js";

/** How far a restore is, and its counts. */
export function Progress({ progress, isPreview }: { progress: RestoreProgress; isPreview: boolean }) {
  const { filesTotal, filesDone, filesProcessed, filesReplaced, remainingDuration } = progress;
  const isOver = hasEnded(progress.state);
  return (
    <>
      {!isOver && (
        <div class="card padded">
          {/* Without a value, the bar shows only that work goes on. */}
          <progress
            key={filesTotal > 0n}
            aria-label="Progress"
            {...(filesTotal > 0n && { max: Number(filesTotal), value: Number(filesProcessed) })}
          />
          <Stage progress={progress} />
          {filesProcessed > filesDone && ` · ${count(filesProcessed - filesDone)} of them are not in place yet`}
          {remainingDuration && ` · about ${duration(durationMs(remainingDuration))} left`}
          <small>{visible(progress.currentPath)}</small>
        </div>
      )}
      <dl class="figures">
        <Figure title={isPreview ? "To restore" : "Restored"} value={count(progress.filesRestored)}>
          {filesReplaced > 0n ? `${count(filesReplaced)} in place of what ${isPreview ? "is" : "was"} there` : null}
        </Figure>
        <Figure title={isPreview ? "To delete" : "Deleted"} value={count(progress.filesDeleted)} />
        <Figure title="Unchanged" value={count(progress.filesSkipped)} />
        <Figure title="Left alone" value={count(progress.filesLeft)} />
        <Figure title={isPreview ? "Would fail" : "Failed"} value={count(progress.filesFailed)} />
        {isOver && filesTotal > filesDone && <Figure title="Not reached" value={count(filesTotal - filesDone)} />}
      </dl>
    </>
  );
}

function Stage({ progress }: { progress: RestoreProgress }) {
  const { filesExamined, filesProcessed, filesTotal, bytesProcessed, bytesTotal } = progress;
  if (progress.queued) return <>It waits for its turn behind other jobs.</>;
  if (progress.waitingForLock)
    return (
      <>
        Another caller has locked a path that this job needs. <a href={linkTo("locks")}>See who holds it</a>.
      </>
    );
  if (progress.counting) return <>Selecting files: {count(filesExamined)} examined</>;
  return (
    <>{`${count(filesProcessed)} of ${counted(filesTotal, "path")} · ${bytes(bytesProcessed)} of ${bytes(bytesTotal)}`}</>
  );
}
