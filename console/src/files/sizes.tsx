import { FileType, type HistoryPart } from "#gen/common_pb.js";
import type { PathUsage } from "#gen/history_service_pb.js";
import { past } from "../data/api.js";
import { linkTo } from "../data/route.js";
import { useScan } from "../data/scan.js";
import { bytes, count, counted, nameOf } from "../parts/format.js";
import { Card, Figure, Tabs } from "../parts/layout.js";
import { Notice, ScanAge, Scanning } from "../parts/status.js";
import { Table } from "../parts/table.js";
import { PathLink } from "../parts/text.js";
import { Entry } from "./entries.js";
import { Holders } from "./holders.js";
import { TreeHead } from "./tree-head.js";

/** Only the largest entries are kept. */
const ROWS_MAX = 2_000;

interface Measured {
  total?: PathUsage;
  rows: PathUsage[];
  rowCount: number;
  storeBytes?: bigint | undefined;
  leftOut: bigint;
  parts: HistoryPart[];
}

/** Only a caller that may read the whole volume learns shares of the store. */
const historyBytesOf = (usage: PathUsage): bigint => usage.storedBytes ?? usage.revisionBytes;
const bytesOf = (usage: PathUsage): number => Number(usage.liveBytes + historyBytesOf(usage));
const largest = (rows: PathUsage[]) => rows.sort((left, right) => bytesOf(right) - bytesOf(left)).slice(0, ROWS_MAX);

/** What the entries of a directory and their histories take, the largest first. */
export function Sizes({ path, hasFiles }: { path: string; hasFiles: boolean }) {
  const scan = useScan(
    (): Measured => ({ rows: [], rowCount: 0, leftOut: 0n, parts: [] }),
    async (found, signal) => {
      for await (const answer of past.getUsage({ path, depth: 1, all: hasFiles }, { signal })) {
        const rows = answer.usages.filter((each) => each.path !== path);
        found.total ??= answer.usages.find((each) => each.path === path);
        found.rows = largest([...found.rows, ...rows]);
        found.rowCount += rows.length;
        found.storeBytes = answer.storeBytes;
        found.leftOut = answer.leftOut;
        found.parts = answer.parts;
      }
    },
  );
  const { total, rows, rowCount, storeBytes, leftOut, parts } = scan.found;
  const link = (tab?: string) => linkTo("files", { path, view: "sizes", tab });
  const tabs = (
    <Tabs
      label="Show"
      current={hasFiles ? "All" : "Directories"}
      links={{ All: link(), Directories: link("directories") }}
    />
  );
  const hasShares = total?.storedBytes !== undefined;
  return (
    <>
      <TreeHead path={path} tab="Sizes" />
      {scan.isDone && total && (
        <dl class="figures">
          <Figure title="Live files" value={bytes(total.liveBytes)}>
            {counted(total.liveFiles, "file")}
          </Figure>
          <Figure title="History" value={bytes(historyBytesOf(total))}>
            {counted(total.revisions, "revision")}
            {hasShares ? ` of ${bytes(total.revisionBytes)}` : ", before compression"}
          </Figure>
          {storeBytes !== undefined && (
            <Figure title="Whole store" value={bytes(storeBytes)}>
              with journals and tables
            </Figure>
          )}
        </dl>
      )}
      {leftOut > 0 && (
        <Notice tone="warn">
          Not counted: {count(leftOut)} of the entries. Their paths are too long, or the service may not list them.
        </Notice>
      )}
      <Card title="Largest first" actions={tabs}>
        <ScanAge scan={scan} />
        <Scanning scan={scan}>Measuring the tree…</Scanning>
        {scan.isDone && rowCount > ROWS_MAX && (
          <Notice tone="info">
            These are the largest {count(ROWS_MAX)} of {count(rowCount)} entries. The sums cover all.
          </Notice>
        )}
        {scan.isDone && (
          <Table
            rows={rows}
            keyOf={(usage) => usage.path}
            columns={{
              Name: ({ path, directory }) => (
                <Entry type={directory ? FileType.DIRECTORY : FileType.FILE}>
                  <PathLink path={path} text={nameOf(path)} args={directory ? { view: "sizes" } : {}} />
                </Entry>
              ),
              Share: (usage) => <Share usage={usage} wholeBytes={total ? bytesOf(total) : 0} />,
              Live: (usage) => (usage.liveFiles > 0 ? bytes(usage.liveBytes) : "–"),
              Files: (usage) => usage.directory && count(usage.liveFiles),
              History: (usage) => (usage.revisions > 0 ? bytes(historyBytesOf(usage)) : "–"),
              Revisions: (usage) => count(usage.revisions),
            }}
            right={["Live", "Files", "History", "Revisions"]}
            empty="Nothing to show here."
          />
        )}
      </Card>
      {scan.isDone && parts.length > 0 && <Holders parts={parts} />}
    </>
  );
}

function Share({ usage, wholeBytes }: { usage: PathUsage; wholeBytes: number }) {
  const share = wholeBytes > 0 ? bytesOf(usage) / wholeBytes : 0;
  return (
    <span class="share">
      <progress aria-hidden="true" max={1} value={share} />
      {share > 0 && share < 0.01 ? "< 1" : Math.round(100 * share)} %
    </span>
  );
}
