import { CircleAlert, CircleCheck, CircleDashed, Info } from "lucide-preact";
import { type Verdict, type VerdictFinding, VerdictLevel, VerdictTopic } from "#gen/capture_service_pb.js";
import { linkTo } from "../data/route.js";
import { useSession } from "../data/session.js";
import { findingOf, linkToAlarm } from "../incidents/alarm.js";
import { PathLink, Sentence, Time } from "../parts/text.js";
import { scheduleCommand } from "../protection/schedule-command.js";
import type { Finding } from "./finding.js";

const UNKNOWN = { Icon: CircleDashed, tone: "plain" } as const;
const LOOKS = {
  [VerdictLevel.UNSPECIFIED]: UNKNOWN,
  [VerdictLevel.SAFE]: { Icon: CircleCheck, tone: "good" },
  [VerdictLevel.NOTE]: { Icon: Info, tone: "info" },
  [VerdictLevel.PENDING]: { Icon: Info, tone: "info" },
  [VerdictLevel.ATTENTION]: { Icon: CircleAlert, tone: "warn" },
  [VerdictLevel.UNKNOWN]: UNKNOWN,
  [VerdictLevel.AT_RISK]: { Icon: CircleAlert, tone: "bad" },
  [VerdictLevel.ALARM]: { Icon: CircleAlert, tone: "bad" },
} as const;

export const lookOf = (level: VerdictLevel) => LOOKS[level] ?? UNKNOWN;

/** In the order of the page. */
const TITLES = new Map([
  [VerdictTopic.ALARMS, "Alarms"],
  [VerdictTopic.VOLUME, "Volume"],
  [VerdictTopic.INCIDENTS, "Incidents"],
  [VerdictTopic.CLUSTER, "Cluster"],
  [VerdictTopic.FILES, "Unprotected"],
  [VerdictTopic.RESTORE, "Restores"],
  [VerdictTopic.CAPTURES, "Last capture"],
  [VerdictTopic.RESTORE_POINTS, "Restore points"],
  [VerdictTopic.MIRROR, "Mirror"],
]);

/** The findings of a verdict, by the titles of their topics. */
export const rowsOf = (findings: Verdict["findings"]): Record<string, Finding[]> =>
  Object.fromEntries(
    [...TITLES].map(([topic, title]) => [
      title,
      findings.filter((each) => each.topic === topic).map((each) => ({ level: each.level, text: textOf(each) })),
    ]),
  );

function textOf(finding: VerdictFinding) {
  const { topic, path, text, alarm: incident, needsSchedule } = finding;
  if (incident?.alarm)
    return (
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
  if (finding.closedAlarmId)
    return (
      <>
        <PathLink path={path ?? ""} />: {text.split(";")[0]}.{" "}
        <a href={linkTo("incidents", { id: finding.closedAlarmId })}>See the files, and go back or accept them</a>
      </>
    );
  const isNamed = path !== undefined && (path !== "" || topic !== VerdictTopic.FILES);
  const sentence = (isNamed ? text : text.charAt(0).toUpperCase() + text.slice(1)).replace(/\.?$/, ". ");
  return (
    <>
      {isNamed && <PathLink path={path} args={topic === VerdictTopic.FILES ? {} : { view: "past" }} />}
      {isNamed && ": "}
      <Sentence text={sentence} />
      {needsSchedule && (
        <>
          For files that other programs write, run <code>{scheduleCommand(path ?? "")}</code>.
        </>
      )}
      {linkOf(finding)}
    </>
  );
}

function linkOf({ topic, level, path }: VerdictFinding) {
  if (level === VerdictLevel.SAFE || level === VerdictLevel.NOTE || level === VerdictLevel.UNKNOWN) return null;
  if (topic === VerdictTopic.FILES) return <a href={linkTo("files", { path, view: "protection" })}>See which</a>;
  if (topic === VerdictTopic.INCIDENTS) return <a href={linkTo("incidents", { only: "open" })}>See them</a>;
  if (topic === VerdictTopic.MIRROR) return <MirrorLink />;
  return topic === VerdictTopic.CLUSTER ? <a href={linkTo("cluster")}>See the cluster</a> : null;
}

const MirrorLink = () => (
  <a href={linkTo("cluster")}>{useSession().hasMirror ? "See the cluster" : "See how to set one up"}</a>
);

export const Rows = ({ rows }: { rows: Record<string, Finding[]> }) => (
  <dl class="findings">
    {Object.entries(rows).map(
      ([title, findings]) => findings.length > 0 && <Row key={title} title={title} findings={findings} />,
    )}
  </dl>
);

function Row({ title, findings }: { title: string; findings: readonly Finding[] }) {
  const { Icon, tone } = lookOf(Math.max(...findings.map(({ level }) => level)));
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
