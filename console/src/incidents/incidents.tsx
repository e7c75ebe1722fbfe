import { type Incident, IncidentKind } from "#gen/common_pb.js";
import { recovery } from "../data/api.js";
import { usePages } from "../data/query.js";
import { type Arguments, linkTo } from "../data/route.js";
import { words } from "../parts/format.js";
import { PageHead, Tabs } from "../parts/layout.js";
import { Loaded, More } from "../parts/status.js";
import { Badge, PathLink, Sentence, Time } from "../parts/text.js";
import { AlarmPage, findingOf, linkToAlarm } from "./alarm.js";

const ADVICE: Partial<Record<IncidentKind, string>> = {
  [IncidentKind.REPLICA_DEAD]:
    "Find out from its log and its host why the replica died. No acknowledged change is lost. The incident is open until another replica takes its place, or `safefile close-incident` gives it up.",
  [IncidentKind.OPERATION_FENCED]:
    "Look for replicas that pause for longer than a lease. The caller can repeat its change.",
  [IncidentKind.EXTERNAL_CHANGE]: "Find the program that changed the file, and let it use Safefile.",
  [IncidentKind.CORRUPTION]: "Check the disk. Bring the file back from another revision.",
  [IncidentKind.DURABILITY]: "Check the disk and the kernel log, then start the replica again.",
  [IncidentKind.REPLAY]: "Nothing. The volume has been recovered.",
  [IncidentKind.VOLUME]: "Check that the volume is mounted, writable and not full, and that its file server answers.",
  [IncidentKind.INDEX]: "Check Redis if this lasts or repeats. Safefile rebuilds the index from the volume by itself.",
  [IncidentKind.LOCK_BROKEN]: "Nothing. The holder has to acquire its lock again.",
  [IncidentKind.CAPTURE]: "See the cause with `safefile jobs`. Changes of other programs are not protected meanwhile.",
  [IncidentKind.MIRROR]: "See the cause with `safefile mirror status`. The newest changes have no second copy.",
  [IncidentKind.CLOCK]: "Check the time synchronization (NTP) of the hosts.",
  [IncidentKind.ACCESS]:
    "Correct the file, certificate or service that the message names. The incident then ends by itself.",
};

export const Incidents = ({ args: { id, only } }: { args: Arguments }) =>
  id ? <AlarmPage id={id} /> : <List unresolvedOnly={only === "open"} />;

function List({ unresolvedOnly }: { unresolvedOnly: boolean }) {
  const query = usePages(
    String(unresolvedOnly),
    (pageToken, signal) => recovery.listIncidents({ unresolvedOnly, pageToken }, { signal }),
    { everyMs: 5_000 },
  );
  const links = { All: linkTo("incidents"), Open: linkTo("incidents", { only: "open" }) };
  const incidents = query.data?.flatMap((page) => page.incidents) ?? [];
  return (
    <>
      <PageHead
        title="Incidents"
        actions={<Tabs label="Filter" current={unresolvedOnly ? "Open" : "All"} links={links} />}
      >
        What went wrong, what Safefile did about it, and what is left for you.
      </PageHead>
      <Loaded query={query}>
        {() =>
          incidents.length > 0 || query.more ? (
            incidents.map((incident) => <Entry key={incident.incidentId} incident={incident} />)
          ) : (
            <p class="card empty">There is no {unresolvedOnly && "open "}incident that you may see.</p>
          )
        }
      </Loaded>
      <More more={query.more} />
    </>
  );
}

function Entry({ incident }: { incident: Incident }) {
  const { kind, createTime, resolveTime, message, path, revision, incarnation, traceId, alarm } = incident;
  return (
    <article class="card incident">
      <div class="actions">
        <h2>{words(IncidentKind[kind])}</h2>
        <Badge tone={resolveTime ? "plain" : "bad"}>{resolveTime ? "Over" : "Open"}</Badge>
        {alarm?.unsettled && <Badge tone="bad">Damaged files remain</Badge>}
        {path && <PathLink path={path} args={{ to: revision || undefined }} />}
        <Time at={createTime} />
      </div>
      <p>{alarm ? findingOf(path, alarm) : <Sentence text={message} />}</p>
      <p class="advice">
        <strong>What to do:</strong>{" "}
        {alarm ? (
          <a href={linkToAlarm(incident)}>{resolveTime ? "See what remains of it" : "See what changed, and go back"}</a>
        ) : (
          <Sentence text={ADVICE[kind] ?? "Read the log of the replica that noticed it."} />
        )}
      </p>
      <small>
        Noticed by replica {incarnation}
        {traceId && ` · trace ${traceId}`}
      </small>
    </article>
  );
}
