/** Shows the service's verdict on a tree. */
import { type Verdict, type VerdictFinding, VerdictLevel, VerdictTopic } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { alarmLines } from "../incidents.js";
import { shownName } from "../names.js";
import { nameOf, timeText } from "../shown.js";
import { treeText } from "./shown.js";

/** The title of each topic, and another for its findings that need attention. */
const TITLES: Readonly<Record<number, readonly [string, string?]>> = {
  [VerdictTopic.VOLUME]: ["WARNING"],
  [VerdictTopic.RESTORE]: ["WARNING"],
  [VerdictTopic.CLUSTER]: ["cluster", "OUTAGE"],
  [VerdictTopic.CAPTURES]: ["last capture"],
  [VerdictTopic.RESTORE_POINTS]: ["restore points"],
  [VerdictTopic.MIRROR]: ["mirror"],
  [VerdictTopic.INCIDENTS]: ["incidents"],
  [VerdictTopic.ALARMS]: ["alarms", "ALARM"],
};

const line = (title: string, text: string): string => title.padEnd(16) + text;

export function verdictLines(output: CommandContext["output"], path: string, verdict: Verdict): string[] {
  // The lines above these have the files.
  const findings = verdict.findings.filter(({ topic }) => topic !== VerdictTopic.FILES);
  const linesOf = (finding: VerdictFinding, at: number): string[] => {
    const { topic, level, alarm, path: tree } = finding;
    const [usual, urgent] = TITLES[topic] ?? ["note"];
    const title = urgent && level >= VerdictLevel.ATTENTION ? urgent : findings[at - 1]?.topic === topic ? "" : usual;
    if (alarm) return alarmLines(output, alarm).map((text, index) => (index === 0 ? line(title, text) : text));
    const isOnly = tree === path && findings.filter((each) => each.topic === topic).length === 1;
    const name = tree === undefined || isOnly ? "" : `${treeText(tree)}: `;
    const advice = finding.needsSchedule
      ? `; ${output.proposal`capture ${path} --every 10min --keep-daily 7`} stores a schedule`
      : "";
    return [line(title, name + shownName(finding.text) + advice)];
  };
  return [line("verdict", `${verdict.answer}, as of ${timeText(verdict.asOfTime)}`), ...findings.flatMap(linesOf)];
}

export const verdictDocument = ({ level, answer, asOfTime, findings }: Verdict) => ({
  level: nameOf(VerdictLevel, level),
  answer,
  asOfTime: timeText(asOfTime),
  findings: findings.map(({ topic, level, path, text }) => ({
    topic: nameOf(VerdictTopic, topic),
    level: nameOf(VerdictLevel, level),
    path: path ?? null,
    text,
  })),
});
