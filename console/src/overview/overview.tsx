import { type Verdict, VerdictLevel } from "#gen/capture_service_pb.js";
import { useSession } from "../data/session.js";
import { count } from "../parts/format.js";
import { Card, PageHead } from "../parts/layout.js";
import { Notice, Problem } from "../parts/status.js";
import { Time } from "../parts/text.js";
import { useActivity } from "./activity.js";
import { useJudgement } from "./judgement.js";
import { lookOf, Rows, rowsOf } from "./rows.js";

/** The first page. It shows the service's answer to "am I safe?", and only while that answer is recent. */
export function Overview() {
  const { readablePaths, mayAdminister } = useSession();
  const { query, examined, error, restart } = useJudgement();
  const verdict = query.error || query.isStale ? undefined : query.data?.verdict;
  const again = (
    <button type="button" onClick={restart}>
      Compare again
    </button>
  );
  return (
    <>
      <PageHead title="Overview" actions={again}>
        {!readablePaths.includes("") && "Only what you may read."}
      </PageHead>
      {readablePaths.length === 0 && !mayAdminister && (
        <Notice tone="warn">No rule lets you read anything here. Sign in with a token, or ask an administrator.</Notice>
      )}
      <Problem error={query.error ?? error}>{!query.error && "The comparison with the history has failed."}</Problem>
      <section class="card" aria-label="Safety">
        <h2 class={`answer ${lookOf(verdict?.level ?? VerdictLevel.UNKNOWN).tone}`} aria-live="polite">
          {verdict?.answer ?? (query.error ? "Not known: the service gives no verdict" : "Asking the service…")}
        </h2>
        {verdict && <Reasons verdict={verdict} examined={examined} />}
      </section>
      {mayAdminister && query.data?.schedules.length === 0 && <Activity />}
    </>
  );
}

const Reasons = ({ verdict, examined }: { verdict: Verdict; examined: bigint | undefined }) => (
  <>
    <p class="as-of muted">
      As of <Time at={verdict.asOfTime} />.
      {examined !== undefined && ` Comparing with the history: ${count(examined)} entries so far…`}
    </p>
    <Rows rows={rowsOf(verdict.findings)} />
  </>
);

/** A volume without a schedule is written by programs through the service, so their changes matter most. */
const Activity = () => (
  <Card title="Activity">
    <Rows rows={useActivity()} />
  </Card>
);
