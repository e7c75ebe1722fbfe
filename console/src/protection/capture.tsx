import { useState } from "preact/hooks";
import { type Capture, type CaptureRoom, CaptureState } from "#gen/capture_service_pb.js";
import { useAction } from "../data/action.js";
import { captures } from "../data/api.js";
import { useStream } from "../data/stream.js";
import { Dialog } from "../parts/dialog.js";
import { bytes, count, visible } from "../parts/format.js";
import { Notice, Problem } from "../parts/status.js";
import { Sentence } from "../parts/text.js";

/** The service tries at most so many patterns. */
const EXPECTED_MAX = 100;

interface CaptureDialogProps {
  readonly path: string;
  readonly room: CaptureRoom | undefined;
  onStarted(captureId: string, warnings: readonly string[]): void;
  onClose(): void;
}

export function CaptureDialog({ path, room, onStarted, onClose }: CaptureDialogProps) {
  const [text, setText] = useState("");
  const action = useAction(async (requestId) => {
    const lines = text
      .normalize("NFC")
      .split("\n")
      .filter((each) => each.trim());
    const exclude = lines.length > 0 ? [`gitignore://${lines.join("\n")}`] : [];
    const expectedPatterns = lines.filter((each) => !/^[!#]/.test(each)).slice(0, EXPECTED_MAX);
    const checked = exclude.length > 0 ? await captures.checkExcludes({ path, exclude, expectedPatterns }) : undefined;
    const { capture } = await captures.startCapture({ path, exclude, requestId });
    onStarted(capture!.captureId, checked?.warnings ?? []);
  });
  return (
    <Dialog title={`Capture ${visible(path) || "the whole volume"}?`} verb="Capture" action={action} onClose={onClose}>
      <p class="muted">
        Each entry that differs from its history gets a revision. No live file changes.
        {room && ` It needs up to ${bytes(room.neededBytes)}, and may use ${bytes(room.freeBytes)}.`}
      </p>
      <label>
        Leave out, besides what a schedule excludes (lines of a .gitignore)
        <textarea rows={3} autoCapitalize="off" value={text} onInput={(event) => setText(event.currentTarget.value)} />
      </label>
    </Dialog>
  );
}

/** A capture while it runs, and its result. It goes on when the page is closed. */
export function CaptureJob({ captureId, onEnd }: { captureId: string; onEnd(): void }) {
  const [capture, setCapture] = useState<Capture>();
  const isRunning = (job: Capture | undefined) =>
    (job?.progress?.state ?? CaptureState.RUNNING) === CaptureState.RUNNING;
  const stream = useStream(
    (signal) => captures.watchCapture({ captureId }, { signal }),
    (answer) => {
      if (isRunning(capture) && !isRunning(answer.capture)) onEnd();
      setCapture(answer.capture);
    },
  );
  const cancel = useAction(async () => void (await captures.cancelCapture({ captureId })));
  const progress = capture?.progress;
  if (capture && !isRunning(capture)) return <Result capture={capture} />;
  return (
    <div class="card padded">
      <progress
        aria-label="Progress"
        max={Number(progress?.entriesTotal || 1)}
        value={Number(progress?.entriesDone ?? 0)}
      />
      {progress?.queued
        ? "The capture waits for its turn behind other jobs."
        : !progress || progress.counting
          ? `Capturing: ${count(progress?.entriesExamined ?? 0)} entries examined.`
          : `Capturing: ${count(progress.entriesDone)} of ${count(progress.entriesTotal)} entries.`}{" "}
      <button type="button" class="link" aria-busy={cancel.isBusy} onClick={cancel.run}>
        Cancel
      </button>
      <Problem error={cancel.error ?? stream.error} />
    </div>
  );
}

function Result({ capture: { captureId, progress, error } }: { capture: Capture }) {
  const { complete, incompleteError, entriesNew, entriesChanged, entriesDeleted, entriesFailed, entriesUnsteady } =
    progress!;
  return (
    // It is never green: a capture also stores damage, and only the verdict tells.
    <Notice tone={complete ? "info" : error ? "bad" : "warn"}>
      {incompleteError && <Sentence text={`${incompleteError.message} `} />}
      Captured: {count(entriesNew)} new, {count(entriesChanged)} changed, {count(entriesDeleted)} deleted.
      {entriesUnsteady > 0 && ` ${count(entriesUnsteady)} kept changing, and got unsteady revisions.`}
      {entriesFailed > 0 && (
        <>
          {" "}
          {count(entriesFailed)} failed; <code>safefile jobs {captureId}</code> says why.
        </>
      )}
    </Notice>
  );
}
