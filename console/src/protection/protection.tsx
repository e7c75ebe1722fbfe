import { durationMs } from "@bufbuild/protobuf/wkt";
import { ShieldCheck } from "lucide-preact";
import { useState } from "preact/hooks";
import {
  type CaptureProblem,
  type CaptureSchedule,
  CaptureState,
  EntryState,
  type StatusEntry,
  type Verdict,
  VerdictLevel,
  VerdictTopic,
} from "#gen/capture_service_pb.js";
import { FileType } from "#gen/common_pb.js";
import { captures } from "../data/api.js";
import { usePages } from "../data/query.js";
import { linkTo, remember } from "../data/route.js";
import { useScan } from "../data/scan.js";
import { Entry } from "../files/entries.js";
import { Unsteady } from "../files/revision.js";
import { TreeHead } from "../files/tree-head.js";
import { Rows, rowsOf } from "../overview/rows.js";
import { bytes, count, duration, visible, words } from "../parts/format.js";
import { Card, Figure } from "../parts/layout.js";
import { Notice, Problem, Scanning } from "../parts/status.js";
import { Table } from "../parts/table.js";
import { Badge, PathLink, Sentence, Time, type Tone } from "../parts/text.js";
import { CaptureDialog, CaptureJob } from "./capture.js";
import { scheduleCommand } from "./schedule-command.js";
import { ENTRIES_MAX, isBare, noStatus, readStatus, type TreeStatus } from "./tree-status.js";

/** In the order of the list: a loss comes first. */
const STATES = new Map<EntryState, readonly [string, Tone]>([
  [EntryState.DELETED, ["Deleted outside", "bad"]],
  [EntryState.CHANGED, ["Changed outside", "warn"]],
  [EntryState.UNPROTECTED, ["Unprotected", "warn"]],
]);

/** A tree has the excludes of all schedules below it, which may be thousands. */
const EXCLUDES_MAX = 20;

/** An entry may have the lines of a .gitignore. */
const excludeText = (exclude: readonly string[]): string =>
  visible(
    exclude
      .flatMap((each) =>
        each
          .replace("gitignore://", "")
          .replace(/sha256:\/\/\w+$/, "a long .gitignore")
          .split("\n"),
      )
      .join(", "),
  );

/** What no revision holds: entries without history, and what other programs have changed or deleted. */
export function Protection({ path, started = "" }: { path: string; started?: string | undefined }) {
  const scan = useScan(noStatus, (found, signal, show) => readStatus(path, found, signal, show));
  const schedules = usePages(
    path,
    (pageToken, signal) => captures.listCaptureSchedules({ path, pageSize: 100, pageToken }, { signal }),
    { everyMs: 30_000 },
  );
  const [isAsking, setIsAsking] = useState(false);
  const [captureId, setCaptureId] = useState(started);
  const [warnings, setWarnings] = useState<readonly string[]>([]);
  const { counts, problems } = scan.found;
  const groups = [...STATES.keys()].map((state) => scan.found.entries.filter((entry) => entry.state === state));
  // Each directory that a write has made as a parent is one of these, so they would bury the files.
  const rows = groups.flat().sort((left, right) => Number(isBare(left)) - Number(isBare(right)));
  const actions = (
    <>
      <button type="button" onClick={scan.restart}>
        Compare again
      </button>
      <button type="button" class="primary" onClick={() => setIsAsking(true)}>
        <ShieldCheck /> Capture…
      </button>
    </>
  );
  const onStarted = (id: string, ofExcludes: readonly string[]): void => {
    setWarnings(ofExcludes);
    setIsAsking(false);
    setCaptureId(id);
    remember(linkTo("files", { path, view: "protection", capture: id }));
  };
  return (
    <>
      <TreeHead path={path} tab="Protection" />
      {captureId && <CaptureJob key={captureId} captureId={captureId} onEnd={scan.restart} />}
      {warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          <Sentence text={warning} />
        </Notice>
      ))}
      {counts?.verdict && <Risks verdict={counts.verdict} />}
      {counts?.gone && <Notice tone="bad">Nothing is at this path now.</Notice>}
      {scan.isDone && <Figures status={scan.found} />}
      {counts && counts.storedExclude.length > 0 && (
        <small>
          Without what a schedule excludes: {excludeText(counts.storedExclude.slice(0, EXCLUDES_MAX))}
          {counts.storedExclude.length > EXCLUDES_MAX && ", and more"}
        </small>
      )}
      <Card title="Not in the history" actions={actions}>
        <Scanning scan={scan}>
          Comparing the tree with its history: {count(counts?.entriesExamined ?? 0)} so far…
        </Scanning>
        {groups.some((group) => group.length === ENTRIES_MAX) && (
          <Notice tone="warn">This lists only the first {count(ENTRIES_MAX)} entries of each state.</Notice>
        )}
        {(scan.isDone || rows.length > 0) && (
          <Table
            rows={rows}
            keyOf={(entry) => entry.path}
            columns={{
              Path: (entry) => <Name entry={entry} />,
              State: ({ state }) => <Badge tone={STATES.get(state)![1]}>{STATES.get(state)![0]}</Badge>,
              Size: ({ sizeBytes }) => sizeBytes > 0 && bytes(sizeBytes),
            }}
            right={["Size"]}
            atOnce={50}
            empty={
              counts?.gone
                ? "History has its deletion."
                : counts?.entriesFailed
                  ? "Nothing that a capture can store differs from the history."
                  : "Nothing differs from the history."
            }
          />
        )}
      </Card>
      {problems.length > 0 && <Problems problems={problems} />}
      <Problem error={schedules.error} />
      {schedules.data && (
        <Schedules tree={path} schedules={schedules.data.flatMap((page) => page.schedules)} more={schedules.more} />
      )}
      {isAsking && (
        <CaptureDialog path={path} room={counts?.room} onStarted={onStarted} onClose={() => setIsAsking(false)} />
      )}
    </>
  );
}

/** A tree that equals its history may still be ruined, or get no further revision. The page itself lists the files. */
function Risks({ verdict: { answer, asOfTime, findings } }: { verdict: Verdict }) {
  const risks = findings.filter(({ topic, level }) => topic !== VerdictTopic.FILES && level >= VerdictLevel.UNKNOWN);
  return (
    <>
      <small>
        As of <Time at={asOfTime} />.
      </small>
      {risks.length > 0 && (
        <section class="card" aria-label="Safety">
          <h2 class="answer bad">{answer}</h2>
          <Rows rows={rowsOf(risks)} />
        </section>
      )}
    </>
  );
}

const Figures = ({ status: { counts } }: { status: TreeStatus }) =>
  counts ? (
    <dl class="figures">
      <Figure title="Examined" value={count(counts.entriesExamined)}>
        files, links, directories
      </Figure>
      <Figure title="Unprotected" value={count(counts.entriesUnprotected)}>
        in no revision
      </Figure>
      <Figure title="Changed outside" value={count(counts.entriesChanged)}>
        since their last revision
      </Figure>
      <Figure title="Deleted outside" value={count(counts.entriesDeleted)}>
        can still be restored
      </Figure>
      {counts.entriesFailed > 0 && <Figure title="Cannot be stored" value={count(counts.entriesFailed)} />}
    </dl>
  ) : null;

const Name = ({ entry: { path, type, entriesBelow, unsteady } }: { entry: StatusEntry }) => (
  <Entry type={type}>
    <PathLink path={path} />
    {unsteady && <Unsteady />}
    {type === FileType.DIRECTORY && (
      <span class="muted">{entriesBelow > 0 ? `and ${count(entriesBelow)} below` : "only the directory itself"}</span>
    )}
  </Entry>
);

const pathOf = ({ path, name }: CaptureProblem): string =>
  [path, new TextDecoder().decode(name)].filter((each) => each !== "").join("/");

const Problems = ({ problems }: { problems: readonly CaptureProblem[] }) => (
  <Card title="What no capture can store">
    <Table
      rows={problems}
      keyOf={({ path, name }) => `${path}\n${name.join()}`}
      columns={{
        Path: (problem) => <bdi class="path">{visible(pathOf(problem))}</bdi>,
        Why: ({ reason }) => `It ${visible(reason)}.`,
        State: ({ skipped }) => (skipped ? <Badge>Holds no data</Badge> : <Badge tone="bad">Left out</Badge>),
      }}
      empty=""
    />
  </Card>
);

const Schedules = ({
  tree,
  schedules,
  more,
}: {
  tree: string;
  schedules: readonly CaptureSchedule[];
  more: (() => void) | undefined;
}) => (
  <Card title="Scheduled captures">
    <Table
      rows={schedules}
      more={more}
      keyOf={({ path }) => path}
      columns={{
        Tree: ({ path, exclude }) => (
          <div>
            <PathLink path={path} args={{ view: "protection" }} />
            {exclude.length > 0 && <small>without {excludeText(exclude)}</small>}
          </div>
        ),
        Every: ({ interval }) => interval && duration(durationMs(interval)),
        "Last began": ({ lastCapture }) => <Time at={lastCapture?.createTime} />,
        Result: ({ lastCapture }) => {
          const state = lastCapture?.progress?.state;
          const tone = state === CaptureState.SUCCEEDED ? "good" : state === CaptureState.RUNNING ? "info" : "bad";
          return state ? <Badge tone={tone}>{words(CaptureState[state])}</Badge> : <Badge>Not begun</Badge>;
        },
      }}
      empty={`You see none for this tree. An administrator sets one with “${scheduleCommand(tree)}”.`}
    />
  </Card>
);
