import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { type Verdict, VerdictLevel, VerdictSchema, VerdictTopic } from "#gen/capture_service_pb.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { captureFindings, coveredAt } from "./capture-findings.js";
import { type Finding, unlessVolumeFails } from "./finding.js";
import { incidentFindings } from "./incident-findings.js";
import { clusterFindings, mirrorFinding, volumeFindings } from "./service-findings.js";

const ANSWERS = new Map([
  [VerdictLevel.PENDING, "Some changes wait for the next capture"],
  [VerdictLevel.ATTENTION, "Something needs attention"],
  [VerdictLevel.UNKNOWN, "Not known whether all is safe"],
  [VerdictLevel.AT_RISK, "Not everything is safe"],
  [VerdictLevel.ALARM, "An alarm is open"],
]);

interface Judged {
  readonly trees: readonly string[];
  /** What the comparisons of the trees have found, and which are missing. */
  readonly files: readonly Finding[];
  /** When the oldest of them began. */
  readonly asOfMs: number;
}

/** The one answer to "are these files safe?". The command and the console only show it. */
export async function verdictOn(
  on: ApiDependencies,
  { trees, files, asOfMs }: Judged,
  { rights, signal }: Pick<CallContext, "rights" | "signal">,
): Promise<Verdict> {
  const isAdministrator = rights.mayAdminister();
  const open = (await on.incidents.all())
    .map(({ incident }) => incident)
    .filter(({ resolveTimeMs }) => resolveTimeMs === undefined);
  const findings = [
    ...files,
    ...(await volumeFindings(on, open)),
    ...captureFindings(await coveredAt(on, trees, rights).catch(unlessVolumeFails), rights),
    ...(isAdministrator ? [...(await clusterFindings(on, signal)), await mirrorFinding(on)] : []),
    ...(await incidentFindings(on, open, trees, rights)),
  ]
    .map((each) => ({ ...each, topic: VerdictTopic[each.topic], level: VerdictLevel[each.level] }))
    .sort((left, right) => left.topic - right.topic);
  const highest: VerdictLevel = Math.max(...findings.map((each) => each.level));
  const level = highest === VerdictLevel.NOTE ? VerdictLevel.SAFE : highest;
  // Only an administrator sees the cluster and the mirror.
  const allClear = isAdministrator ? "Your files are safe" : "No problem that you may see";
  const answer = findings.find((each) => each.level === level && each.answer)?.answer ?? ANSWERS.get(level) ?? allClear;
  return create(VerdictSchema, { level, answer, asOfTime: timestampFromMs(asOfMs), findings });
}

/** Whether no file is at risk, and none waits for a capture. */
export const isSafe = ({ findings }: Verdict): boolean =>
  findings.every(({ level }) => level <= VerdictLevel.ATTENTION && level !== VerdictLevel.PENDING);
