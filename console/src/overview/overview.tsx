import { durationMs } from "@bufbuild/protobuf/wkt";
import { CircleAlert, CircleCheck, CircleDashed, Info } from "lucide-preact";
import { ageText } from "#coverage";
import type { TreeCoverage } from "#gen/capture_service_pb.js";
import type { Incident } from "#gen/common_pb.js";
import type { Mirror } from "#gen/recovery_service_pb.js";
import { stateOf, useMirror } from "../cluster/mirror.js";
import { captures } from "../data/api.js";
import { useQuery } from "../data/query.js";
import { linkTo } from "../data/route.js";
import { useSession } from "../data/session.js";
import { findingOf, linkToAlarm } from "../incidents/alarm.js";
import { readOpenIncidents } from "../incidents/open-incidents.js";
import { count, counted, duration, msOf, visible } from "../parts/format.js";
import { PageHead } from "../parts/layout.js";
import { Notice } from "../parts/status.js";
import { PathLink, Sentence, Time } from "../parts/text.js";
import { useActivity } from "./activity.js";
import { useAvailability } from "./availability.js";
import { type Finding, findingsOf } from "./finding.js";
import { unprotectedIn, useComparisons } from "./unprotected.js";

const EVERY_MS = 10_000;
/** How many trees get lines of their own, unless they have a problem. */
const TREES_MAX = 5;

const SAFE = "Your files are safe";

/** The worst first. The worst of all findings is the answer. */
const LEVELS = {
  bad: { Icon: CircleAlert, tone: "bad", answer: "Something is wrong" },
  warn: { Icon: CircleAlert, tone: "warn", answer: "Not everything is safe" },
  unknown: { Icon: CircleDashed, tone: "plain", answer: "No problem so far" },
  info: { Icon: Info, tone: "info", answer: SAFE },
  good: { Icon: CircleCheck, tone: "good", answer: SAFE },
} as const;

const SERVICE_ANSWERS: Record<string, string> = {
  bad: LEVELS.bad.answer,
  warn: "The service has had failures",
  plain: "Asking the service…",
};

const worstOf = (findings: readonly Finding[]) =>
  Object.entries(LEVELS).find(([level]) => findings.some((each) => each.level === level))?.[1] ?? LEVELS.good;

async function readCoverage(paths: readonly string[], signal: AbortSignal): Promise<TreeCoverage[]> {
  const found: TreeCoverage[] = [];
  for (const coveragePath of paths)
    found.push(...((await captures.listCaptureSchedules({ coveragePath }, { signal })).coverage?.trees ?? []));
  return found;
}

/** A tree above those of the caller may have what is hidden from it. */
const NONE_SEEN: Finding = { level: "info", text: "None that you may see." };

/**
 * The first page. It answers "am I safe?", as far as the caller's rights go. A volume without a schedule is written by
 * programs through the service, so there it begins with "does the service work?".
 */
export function Overview() {
  const { readablePaths, mayAdminister } = useSession();
  const incidents = useQuery("", readOpenIncidents, EVERY_MS);
  const coverage = useQuery("", (signal) => readCoverage(mayAdminister ? [""] : readablePaths, signal), EVERY_MS);
  const mirror = useMirror(EVERY_MS);
  const comparisons = useComparisons(readablePaths);
  const hasAlarm = incidents.data?.some(({ alarm }) => alarm);
  const leadsWithService = mayAdminister && !hasAlarm && coverage.data?.every(({ schedule }) => !schedule) === true;
  const cluster = useAvailability(EVERY_MS);
  const activity = useActivity(leadsWithService, EVERY_MS);
  const rows: Record<string, Finding[]> = {
    Alarms: findingsOf(incidents, (open) =>
      incidentFindings(open, mayAdminister ? { level: "good", text: "None is open." } : NONE_SEEN),
    ),
    Cluster: leadsWithService ? [] : cluster,
    Unprotected: comparisons.found.map(unprotectedIn),
    "Last capture": findingsOf(coverage, (trees) =>
      ofEach(trees, (tree) => lastCapture(tree, mayAdminister), mayAdminister ? NO_CAPTURE : NONE_SEEN),
    ),
    "Restore points": findingsOf(coverage, (trees) => ofEach(trees, restorePoints, { level: "info", text: "None." })),
    Mirror: mayAdminister ? findingsOf(mirror, (answer) => [mirrorFinding(answer.mirror)]) : [],
  };
  if (readablePaths.length === 0 && !mayAdminister)
    return (
      <>
        <PageHead title="Overview" />
        <Notice tone="warn">No rule lets you read anything here. Sign in with a token, or ask an administrator.</Notice>
      </>
    );
  const { answer, tone } = worstOf(Object.values(rows).flat());
  const again = (
    <button type="button" onClick={comparisons.restart}>
      Compare again
    </button>
  );
  return (
    <>
      <PageHead title="Overview" actions={again}>
        {!readablePaths.includes("") && "Only what you may read."}
      </PageHead>
      {leadsWithService && <Service rows={{ Replicas: cluster, ...activity }} />}
      <section class="card" aria-label="Safety">
        <h2 class={`answer ${tone}`} aria-live="polite" aria-busy={!comparisons.isDone}>
          {hasAlarm ? "An alarm is open" : answer === SAFE && !mayAdminister ? "No problem that you may see" : answer}
        </h2>
        <Rows rows={rows} />
      </section>
    </>
  );
}

function Service({ rows }: { rows: Record<string, Finding[]> }) {
  const { tone } = worstOf(Object.values(rows).flat());
  return (
    <section class="card" aria-label="Service">
      <h2 class={`answer ${tone}`} aria-live="polite">
        {SERVICE_ANSWERS[tone] ?? "The service works"}
      </h2>
      <Rows rows={rows} />
    </section>
  );
}

function Rows({ rows }: { rows: Record<string, Finding[]> }) {
  return (
    <dl class="findings">
      {Object.entries(rows).map(
        ([title, findings]) => findings.length > 0 && <Row key={title} title={title} findings={findings} />,
      )}
    </dl>
  );
}

function Row({ title, findings }: { title: string; findings: readonly Finding[] }) {
  const { Icon, tone } = worstOf(findings);
  return (
    <div>
      <dt>
        <Icon class={tone} /> {title}
      </dt>
      {findings.map(({ text }, at) => (
        <dd key={at}>{text}</dd>
      ))}
    </div>
  );
}

function incidentFindings(open: readonly Incident[], none: Finding): Finding[] {
  const findings = open.flatMap((incident): Finding[] => {
    if (!incident.alarm) return [];
    const text = (
      <>
        <strong>{findingOf(incident.path, incident.alarm)}</strong>
        <small>
          <Time at={incident.createTime} />
        </small>
        <a class="button primary" href={linkToAlarm(incident)}>
          See what changed, and go back
        </a>
      </>
    );
    return [{ level: "bad", text }];
  });
  const others = open.length - findings.length;
  if (findings.length === 0) findings.push(none);
  const link = <a href={linkTo("incidents", { only: "open" })}>{counted(others, "other open incident")}</a>;
  return others > 0 ? [...findings, { level: "warn", text: link }] : findings;
}

const NO_CAPTURE: Finding = {
  level: "info",
  text: (
    <Sentence text="None is recorded. For files that other programs write, run `safefile capture --every 10min --keep-daily 7`." />
  ),
};

function ofEach(trees: readonly TreeCoverage[], find: (tree: TreeCoverage) => Finding, none: Finding): Finding[] {
  if (trees.length === 0) return [none];
  const shown = trees.filter(({ problem }, at) => problem || at < TREES_MAX);
  const findings = shown.map((tree): Finding => {
    const { level, text } = find(tree);
    const name = <PathLink path={tree.path} args={{ view: "past" }} />;
    return {
      level,
      text: (
        <>
          {name}: {text}
        </>
      ),
    };
  });
  const rest = trees.length - shown.length;
  const text = <Sentence text={`And ${counted(rest, "more tree")}: \`safefile status --json\` lists all.`} />;
  return rest > 0 ? [...findings, { level: "good", text }] : findings;
}

function lastCapture({ schedule, captureTime, problem }: TreeCoverage, seesAll: boolean): Finding {
  const age = captureTime ? ageText(Date.now() - msOf(captureTime)) : "none is recorded";
  const pace = schedule?.interval
    ? `, every ${duration(durationMs(schedule.interval))}`
    : seesAll
      ? ", no schedule"
      : "";
  return {
    level: problem ? "warn" : schedule && captureTime ? "good" : "info",
    text: <Sentence text={`${age}${pace}${problem ? `; ${problem}` : "."}`} />,
  };
}

function restorePoints({ schedule, restorePointCount: points, ...tree }: TreeCoverage): Finding {
  const [oldest, newest] = [tree.oldestRestorePointTime, tree.newestRestorePointTime].map(
    (time) => time && ageText(Date.now() - msOf(time)),
  );
  const found =
    points > 1 ? `${count(points)}, the oldest ${oldest}, the newest ${newest}` : oldest && `1, made ${oldest}`;
  const isUnkept = schedule !== undefined && !schedule.keep;
  return {
    level: found && !isUnkept ? "good" : "info",
    text: `${found ?? "none"}.${isUnkept ? " Its schedule keeps none." : ""}`,
  };
}

function mirrorFinding(mirror: Mirror | undefined): Finding {
  if (!mirror) return { level: "warn", text: "None. If the volume is lost, its history is lost with it." };
  const [state, tone] = stateOf(mirror);
  const age = mirror.completeTime ? `Last complete ${ageText(mirror.lag ? durationMs(mirror.lag) : 0)}.` : "";
  const text = (
    <>
      <a href={linkTo("cluster")}>{state}</a>. {age} {visible(mirror.problem)}
    </>
  );
  return { level: tone, text };
}
