import { type GetReportResponse, ReplicaState, type ResultSummary, type VolumeReport } from "#gen/admin_service_pb.js";
import { admin } from "../data/api.js";
import { useQuery } from "../data/query.js";
import { type Arguments, linkTo } from "../data/route.js";
import { bytes, count, counted, duration, percent, rounded, words } from "../parts/format.js";
import { Card, Figure, PageHead, Tabs } from "../parts/layout.js";
import { Loaded, Notice } from "../parts/status.js";
import { Table } from "../parts/table.js";
import { Badge, Sentence, Time, type Tone } from "../parts/text.js";
import { Callers } from "./callers.js";
import { Charts } from "./charts.js";
import { MirrorCard } from "./mirror.js";
import { OutageText } from "./outage.js";

const WINDOW_MINUTES = Object.entries({ "15 min": 15, Hour: 60, "6 hours": 360, Day: 1_440, Week: 10_080 });

const TONES: Partial<Record<ReplicaState, Tone>> = {
  [ReplicaState.SERVING]: "good",
  [ReplicaState.RECOVERING]: "warn",
  [ReplicaState.DRAINING]: "warn",
  [ReplicaState.FAILED]: "bad",
  [ReplicaState.DEAD]: "bad",
};

export function Cluster({ args }: { args: Arguments }) {
  const [name, minutes] = WINDOW_MINUTES.find(([, each]) => String(each) === args.minutes) ?? ["Hour", 60];
  const request = { window: { seconds: BigInt(60 * minutes) }, includeSeries: true };
  const query = useQuery(name, (signal) => admin.getReport(request, { signal }), minutes > 360 ? 30_000 : 5_000);
  const links = Object.fromEntries(WINDOW_MINUTES.map(([text, each]) => [text, linkTo("cluster", { minutes: each })]));
  return (
    <>
      <PageHead title="Cluster" actions={<Tabs label="Window" current={name} links={links} />}>
        All replicas of this volume{query.data && " · "}
        <Time at={query.data?.snapshotTime} />
      </PageHead>
      <Loaded query={query}>
        {(report) => (
          <>
            {report.availability?.outages.map((outage) => (
              <Notice key={outage.incarnation || outage.address} tone="bad">
                <OutageText outage={outage} />
              </Notice>
            ))}
            {report.incidentsUnresolved > 0 && (
              <Notice tone="bad">
                <a href={linkTo("incidents", { only: "open" })}>
                  {counted(report.incidentsUnresolved, "open incident")}
                </a>
              </Notice>
            )}
            {report.warnings.map((warning) => (
              <Notice key={warning} tone="warn">
                <Sentence text={warning} />
              </Notice>
            ))}
            <Figures report={report} />
            <MirrorCard />
            <Charts report={report} />
            <Callers report={report} />
            <Replicas report={report} />
            <div class="pair">
              <RedisServers report={report} />
              {report.volume && <Volume volume={report.volume} />}
            </div>
          </>
        )}
      </Loaded>
    </>
  );
}

function Results({ title, results }: { title: string; results: ResultSummary | undefined }) {
  const { succeeded = 0n, rejected = 0n, failed = 0n, successRate } = results ?? {};
  return (
    <Figure title={title} value={count(succeeded + rejected + failed)}>
      {count(failed)} failed, {count(rejected)} rejected
      {results?.reasons.TOO_SLOW !== undefined && <div>{count(results.reasons.TOO_SLOW)} got no answer in time</div>}
      {successRate !== undefined && <div>{percent(successRate)} success</div>}
    </Figure>
  );
}

/** A call that is refused before its operation begins, as by a draining replica, fails only as a call. */
function Figures({ report: { activity, incidents, locksHeld, locksWaiting } }: { report: GetReportResponse }) {
  const times = activity?.calls?.duration;
  const deaths = incidents.REPLICA_DEAD ?? 0n;
  const recoveries = activity?.recoveries ?? 0n;
  return (
    <dl class="figures">
      <Results title="Calls" results={activity?.calls} />
      <Results title="Operations" results={activity?.operations} />
      <Figure title="Written" value={bytes(activity?.writtenBytes ?? 0)}>
        Committed contents
      </Figure>
      <Figure title="Median response" value={times?.count ? duration(times.p50Ms) : "–"}>
        {times?.count ? `p99 ${duration(times.p99Ms)}` : "No calls"}
      </Figure>
      <Figure title="Lock contention" value={percent(activity?.contentionRate)}>
        {count(locksHeld)} held, {count(locksWaiting)} waiting
      </Figure>
      <Figure title="Recoveries" value={count(deaths + recoveries)}>
        {counted(deaths, "dead replica")}, {counted(recoveries, "operation")}
        {recoveries > 0n && ` (${percent(activity?.recoveryRate)} with a certain outcome)`}
      </Figure>
    </dl>
  );
}

const Replicas = ({ report: { replicas, availability } }: { report: GetReportResponse }) => (
  <Card title="Replicas">
    <Table
      rows={replicas}
      keyOf={(replica) => replica.incarnation}
      columns={{
        Replica: ({ address, host, incarnation, version }) => (
          <div>
            <strong>{address || host}</strong>
            <small>
              {host} · {incarnation} · {version}
            </small>
          </div>
        ),
        State: ({ state, silent, incarnation }) => {
          if (silent) return <Badge tone="bad">Silent</Badge>;
          const isMissed = availability?.outages.some((outage) => outage.incarnation === incarnation);
          if (state === ReplicaState.DEAD && !isMissed) return <Badge>Replaced or given up</Badge>;
          return <Badge tone={TONES[state]}>{words(ReplicaState[state])}</Badge>;
        },
        Started: (replica) => <Time at={replica.startTime} />,
        "Calls/s": (replica) => rounded(replica.callsPerSecond),
        Success: (replica) => percent(replica.activity?.calls?.successRate),
        Cores: (replica) => replica.processorCores.toFixed(2),
        Memory: (replica) => bytes(replica.memoryBytes),
        "To replay": (replica) => bytes(replica.replayBytes),
      }}
      right={["Calls/s", "Success", "Cores", "Memory", "To replay"]}
      empty="No replica has reported."
    />
  </Card>
);

const RedisServers = ({ report: { redis, availability } }: { report: GetReportResponse }) => (
  <Card title="Redis servers">
    <Table
      rows={redis}
      keyOf={(server) => server.address}
      columns={{
        Address: (server) => <strong>{server.address}</strong>,
        Use: (server) => server.role.replace(",", ", "),
        State: ({ address, reachable, voting, role }) => {
          if (!reachable) return <Badge tone="bad">No answer</Badge>;
          if (availability?.outages.some((outage) => outage.address === address))
            return <Badge tone="warn">Answers some</Badge>;
          return voting || role === "index" ? (
            <Badge tone="good">Answers</Badge>
          ) : (
            <Badge tone="warn">Not voting</Badge>
          );
        },
        Latency: ({ latency }) => latency && duration(1e3 * Number(latency.seconds) + latency.nanos / 1e6),
      }}
      right={["Latency"]}
      empty="No server is known."
    />
  </Card>
);

function Volume({ volume }: { volume: VolumeReport }) {
  const { reachable, readOnly, bytesTotal, bytesFree, fileSystem, revisions, paths, storeBytes, logicalBytes } = volume;
  const problem = reachable ? readOnly && "Read-only" : "No answer";
  return (
    <Card title="Volume" actions={<Badge tone={problem ? "bad" : "good"}>{problem || "Writable"}</Badge>}>
      <div class="padded">
        <progress aria-label="Used space" max={Number(bytesTotal)} value={Number(bytesTotal - bytesFree)} />
        {reachable && `${bytes(bytesFree)} of ${bytes(bytesTotal)} free, on ${fileSystem}`}
        {volume.historyBytesTotal > 0 && (
          <small>{`History root: ${bytes(volume.historyBytesFree)} of ${bytes(volume.historyBytesTotal)} free`}</small>
        )}
        <small>
          {volume.countTime
            ? `${counted(paths, "path")} · ${counted(revisions, "revision")} of ${bytes(logicalBytes)}, stored in ${bytes(storeBytes)}`
            : "The history is not counted yet."}
        </small>
      </div>
    </Card>
  );
}
