import { useState } from "preact/hooks";
import { type AlarmRemains, RemainingFileState } from "#gen/recovery_service_pb.js";
import { useAction } from "../data/action.js";
import { recovery } from "../data/api.js";
import { pause } from "../data/query.js";
import { useScan } from "../data/scan.js";
import { Dialog } from "../parts/dialog.js";
import { addTo, Filtered, groupOf, type Searchable } from "../parts/filtered.js";
import { count, counted, visible } from "../parts/format.js";
import { searchKey } from "../parts/names.js";
import { Notice, Scanning } from "../parts/status.js";
import { Badge, PathLink, Time, type Tone } from "../parts/text.js";

export const COUNTING_POLL_MS = 1_000;
/** How many files the dialog names. */
const EXAMPLES = 3;

const STATES = new Map<RemainingFileState, readonly [string, Tone]>([
  [RemainingFileState.MISSING, ["Missing", "bad"]],
  [RemainingFileState.RUINED, ["Damaged", "bad"]],
  [RemainingFileState.IN_DOUBT, ["In doubt", "warn"]],
]);

/** The result of a count, with its time. */
export function Count({ remains }: { remains: AlarmRemains }) {
  const { filesDiffering, filesDamaged, complete, countTime } = remains;
  if (!countTime) return <Notice tone="warn">The files are not counted yet.</Notice>;
  return (
    <Notice tone={complete && filesDamaged === 0n ? "info" : "warn"}>
      {complete ? "" : "The count has failed, so there may be more. The log of the replica says why. "}
      {complete && filesDiffering === 0n
        ? "No file differs from the good state."
        : `Still different from the good state: ${counted(filesDiffering, "file")}. Missing, damaged or in doubt: ${count(filesDamaged)}.`}{" "}
      Counted at <Time at={countTime} />.
    </Notice>
  );
}

export function RemainingFiles({ remains: { files, filesDamaged } }: { remains: AlarmRemains }) {
  const groups = new Map(
    [...STATES].map(([state, look]) => [state, groupOf<Searchable & { state: RemainingFileState }>(...look)]),
  );
  for (const { path, state } of files) addTo(groups.get(state), { path, state, key: searchKey(path) });
  return (
    <>
      {filesDamaged > files.length && (
        <Notice tone="info">
          This list has {count(files.length)} of them. The preview of <strong>Go back…</strong> has all.
        </Notice>
      )}
      <Filtered
        groups={[...groups.values()]}
        columns={{
          Path: ({ path }) => <PathLink path={path} />,
          State: ({ state }) => <Badge tone={STATES.get(state)![1]}>{STATES.get(state)![0]}</Badge>,
        }}
        empty="None that you may see."
      />
    </>
  );
}

interface CloseDialogProps {
  readonly incidentId: string;
  /** The alarm is closed already, and only its files are left to accept. */
  readonly isClosed: boolean;
  onClose(): void;
}

/** Counts the remaining files first, and then closes the alarm, or accepts those files. */
export function CloseDialog({ incidentId, isClosed, onClose }: CloseDialogProps) {
  const scan = useScan<{ remains?: AlarmRemains | undefined }>(
    () => ({}),
    async (found, signal) => {
      let { remains } = await recovery.closeIncident({ incidentId, dryRun: true }, { signal });
      while (remains?.counting) {
        await pause(COUNTING_POLL_MS);
        ({ remains } = await recovery.listIncidents({ alarmId: incidentId }, { signal }));
      }
      found.remains = remains;
    },
  );
  const { remains } = scan.found;
  const [isTicked, setIsTicked] = useState(false);
  const action = useAction(async () => {
    await recovery.closeIncident({ incidentId, acceptFiles: isClosed || isTicked ? remains?.filesDamaged : undefined });
    onClose();
  });
  const verb = isClosed ? "Accept these files" : "Close the alarm";
  const names = remains?.files.slice(0, EXAMPLES).map(({ path }) => visible(path)) ?? [];
  return (
    <Dialog
      title={`${verb}?`}
      verb={verb}
      action={action}
      isReady={scan.isDone || (!isClosed && scan.error !== undefined)}
      onClose={onClose}
    >
      <Scanning scan={scan}>Counting the damaged files…</Scanning>
      {remains && <Count remains={remains} />}
      {names.length > 0 && <p class="muted">Among them: {names.join(", ")}</p>}
      {!isClosed && remains && (remains.filesDamaged > 0n || !remains.complete) && (
        <label class="switch">
          <input type="checkbox" checked={isTicked} onChange={(event) => setIsTicked(event.currentTarget.checked)} />
          <span>
            Accept these files <small>The tree does not count as safe until they are mended or accepted.</small>
          </span>
        </label>
      )}
      <p class="muted">
        No live file changes. The good state and the way back stay for 30 days from the closing of the alarm.
      </p>
    </Dialog>
  );
}
