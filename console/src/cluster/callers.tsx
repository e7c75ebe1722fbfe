import type { CallerReport, GetReportResponse } from "#gen/admin_service_pb.js";
import { callerName, count, duration, percent } from "../parts/format.js";
import { Card } from "../parts/layout.js";
import { Table } from "../parts/table.js";

const Caller = ({ caller }: CallerReport) => <strong>{callerName(caller)}</strong>;

const reasonsOf = ({ reasons }: CallerReport): string =>
  Object.entries(reasons)
    .sort(([, left], [, right]) => Number(right - left))
    .map(([reason, refusals]) => `${count(refusals)} ${reason}`)
    .join(", ");

/** The callers with the most work and the most refusals. */
export const Callers = ({ report }: { report: GetReportResponse }) => (
  <div class="pair">
    <Card title="Most work">
      <Table
        rows={report.busiestCallers}
        keyOf={({ caller }) => caller}
        columns={{
          Caller,
          Time: ({ workSeconds }) => duration(1000 * workSeconds),
          Share: ({ workShare }) => percent(workShare),
        }}
        right={["Time", "Share"]}
        empty="No work was counted."
      />
    </Card>
    <Card title="Most refusals">
      <Table
        rows={report.refusedCallers}
        keyOf={({ caller }) => caller}
        columns={{ Caller, Reasons: reasonsOf, Refusals: ({ refusals }) => count(refusals) }}
        right={["Refusals"]}
        empty="No call was refused for its credentials, a rule or a limit."
      />
    </Card>
  </div>
);
