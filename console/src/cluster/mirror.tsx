import { type Duration, durationMs } from "@bufbuild/protobuf/wkt";
import type { Mirror } from "#gen/recovery_service_pb.js";
import { recovery } from "../data/api.js";
import { type Query, useQuery } from "../data/query.js";
import { useSession } from "../data/session.js";
import { bytes, duration, visible } from "../parts/format.js";
import { Card } from "../parts/layout.js";
import { Loaded, Notice } from "../parts/status.js";
import { Badge, Sentence, Time } from "../parts/text.js";

const msIn = (span: Duration | undefined): number => (span ? durationMs(span) : 0);

function stateOf({ refused, problem, lag, lagMax, completeTime }: Mirror): readonly [string, "good" | "warn" | "bad"] {
  if (refused) return ["Refuses this volume", "bad"];
  if (problem) return ["Failing", "bad"];
  if (msIn(lag) > msIn(lagMax)) return ["Lags", "bad"];
  return completeTime ? ["In time", "good"] : ["First copy under way", "warn"];
}

/** It does not ask a replica without a mirror: each question would count as a rejected call. */
function useMirror(everyMs: number): Query<{ mirror?: Mirror | undefined }> {
  const { hasMirror } = useSession();
  return useQuery(
    String(hasMirror),
    async (signal) => (hasMirror ? await recovery.getMirror({}, { signal }) : {}),
    everyMs,
  );
}

/** The second copy of the history. */
export function MirrorCard() {
  const query = useMirror(5_000);
  const [state, tone] = query.data?.mirror ? stateOf(query.data.mirror) : (["None", "plain"] as const);
  return (
    <Card title="Mirror" actions={query.data && !query.error && <Badge tone={tone}>{state}</Badge>}>
      <Loaded query={query}>
        {({ mirror }) =>
          mirror ? (
            <Facts mirror={mirror} />
          ) : (
            <p class="padded muted">
              This replica keeps no second copy of the history. To get one, add a line such as{" "}
              <code>mirrorUrl: file:///mnt/backup/safefile</code> (a directory on another disk) or{" "}
              <code>mirrorUrl: s3://BUCKET/PREFIX</code> to <code>safefile.yaml</code> of each replica, and restart
              them.
            </p>
          )
        }
      </Loaded>
    </Card>
  );
}

function Facts({ mirror }: { mirror: Mirror }) {
  const { url, problem, expiryProblem, completeTime, stateTime, lag, lagMax, keep, bytesPending } = mirror;
  const facts = {
    "Complete up to": completeTime ? <Time at={completeTime} /> : "Nothing has arrived yet",
    Lag: `${duration(msIn(lag))}, of ${duration(msIn(lagMax))} at most`,
    "To send": bytes(bytesPending),
    "Newest state": stateTime ? <Time at={stateTime} /> : "–",
    "States stay for": duration(msIn(keep)),
  };
  return (
    <>
      {problem && (
        <Notice tone="bad">
          <Sentence text={problem} />
        </Notice>
      )}
      {expiryProblem && (
        <Notice tone="warn">
          Old states cannot be removed: <Sentence text={expiryProblem} />
        </Notice>
      )}
      <div class="padded">
        <dl class="facts">
          {Object.entries(facts).map(([name, value]) => (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
        <small>
          {visible(url)}
          {mirror.shipperIncarnation && ` · shipped by ${mirror.shipperIncarnation}`}
        </small>
      </div>
    </>
  );
}
