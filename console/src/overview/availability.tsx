import { OutageText } from "../cluster/outage.js";
import { admin } from "../data/api.js";
import { useQuery } from "../data/query.js";
import { linkTo } from "../data/route.js";
import { useSession } from "../data/session.js";
import { counted } from "../parts/format.js";
import { type Finding, findingsOf } from "./finding.js";

/** The findings about replicas and Redis servers. Only administrators may know them. */
export function useAvailability(everyMs: number): Finding[] {
  const { mayAdminister } = useSession();
  const load = async (signal: AbortSignal) =>
    mayAdminister ? await admin.getReport({ availabilityOnly: true }, { signal }) : undefined;
  const query = useQuery(String(mayAdminister), load, everyMs);
  if (!mayAdminister) return [];
  return findingsOf(query, (report) => {
    const { replicasServing, outages } = report!.availability!;
    const text = (
      <>
        <a href={linkTo("cluster")}>{counted(replicasServing, "replica")} serving</a>
        {outages.length === 0 && ", no outage"}.
      </>
    );
    return [
      ...outages.map((outage): Finding => ({ level: "bad", text: <OutageText outage={outage} /> })),
      { level: "good", text },
    ];
  });
}
