import { Code } from "@connectrpc/connect";
import { ChevronRight, Undo2 } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { RevisionKind } from "#gen/common_pb.js";
import type { ListOperationsResponse, LoggedOperation } from "#gen/history_service_pb.js";
import { useAction } from "../data/action.js";
import { hasCode, past } from "../data/api.js";
import { usePages } from "../data/query.js";
import { linkTo } from "../data/route.js";
import { useChanges } from "../data/stream.js";
import { Kind, KindCount, labelTexts } from "../files/revision.js";
import { TreeHead } from "../files/tree-head.js";
import { FilterField } from "../parts/filtered.js";
import { callerName, count, counted, visible } from "../parts/format.js";
import { Tabs } from "../parts/layout.js";
import { folded, Name, searchKey } from "../parts/names.js";
import { Loaded, More, Notice, Problem } from "../parts/status.js";
import { Badge, Sentence, Time } from "../parts/text.js";
import { Gone } from "../past/gone.js";
import { preview } from "../restores/plan.js";
import { type Deed, deedsOf, kindsOf } from "./deed.js";
import { Deleted } from "./deleted.js";
import { DeedChanges } from "./operation-changes.js";

const PAGE_SIZE = 25;
/** A page goes on while it ends within a restore, by so many calls of ten times the size. */
const CALLS_MAX = 8;

interface OperationsProps {
  readonly path: string;
  readonly tab: string | undefined;
  readonly isMissing: boolean;
}

/** What has changed a tree, and what is gone from it. */
export function Operations({ path, tab, isMissing }: OperationsProps) {
  const link = (to?: string) => linkTo("files", { path, view: "operations", tab: to });
  const current = tab === "deleted" ? "Deleted files" : "All";
  const missing = isMissing && <Gone path={path} />;
  const tabs = <Tabs label="Show" current={current} links={{ All: link(), "Deleted files": link("deleted") }} />;
  if (tab !== "deleted") return <Log path={path} missing={missing} tabs={tabs} />;
  return (
    <>
      <TreeHead path={path} tab="Operations" />
      {missing}
      <section class="card" aria-label="Deleted files">
        <div class="card-head">{tabs}</div>
        <Deleted path={path} />
      </section>
    </>
  );
}

async function readPage(path: string, pageToken: string, signal: AbortSignal): Promise<ListOperationsResponse> {
  const page = await past.listOperations({ path, pageToken, pageSize: PAGE_SIZE }, { signal });
  const { restoreId } = page.operations.at(-1) ?? {};
  for (let calls = 0; restoreId && calls < CALLS_MAX; calls += 1) {
    if (!page.nextPageToken || page.operations.at(-1)?.restoreId !== restoreId) break;
    const next = await past.listOperations(
      { path, pageToken: page.nextPageToken, pageSize: 10 * PAGE_SIZE },
      { signal },
    );
    page.operations.push(...next.operations);
    page.nextPageToken = next.nextPageToken;
    page.warning ||= next.warning;
  }
  return page;
}

const byOf = ({ capture, identity }: LoggedOperation): string => (capture ? "other programs" : callerName(identity));

const textOf = (operation: LoggedOperation): string =>
  [byOf(operation), ...labelTexts(operation.labels), ...operation.revisions.map(({ path }) => path)]
    .map(searchKey)
    .join("\n");

function Log({ path, missing, tabs }: { path: string; missing: ComponentChildren; tabs: ComponentChildren }) {
  const query = usePages(path, (pageToken, signal) => readPage(path, pageToken, signal));
  const [opened, setOpened] = useState<string>();
  const [text, setText] = useState("");
  const [isBehind, setIsBehind] = useState(false);
  // New operations would push away the one that somebody reads.
  const isHeld = opened !== undefined || (query.data?.length ?? 0) > 1;
  const stream = useChanges(path, true, () => (isHeld ? setIsBehind(true) : query.reload()));
  const catchUp = (): void => {
    setIsBehind(false);
    query.reload();
  };
  const all = deedsOf(query.data?.flatMap((page) => page.operations) ?? []);
  const wanted = folded(text.trim());
  const deeds = wanted ? all.filter((deed) => deed.some((each) => textOf(each).includes(wanted))) : all;
  const warning = query.data?.find((page) => page.warning)?.warning;
  return (
    <>
      <TreeHead path={path} tab="Operations" live={{ stream, query }} />
      {missing}
      {warning && (
        <Notice tone="warn">
          <Sentence text={warning} />
        </Notice>
      )}
      <section class="card" aria-label="Operations">
        <div class="card-head log-head">
          {tabs}
          <a href={linkTo("files", { path, view: "protection" })}>What no capture has stored yet</a>
          <a href={linkTo("restores", { view: "undo", path })}>Undo what a caller did…</a>
          <FilterField label="Caller, label or path" text={text} onChange={setText} />
          {isBehind && (
            <button type="button" onClick={catchUp}>
              Show newer ones
            </button>
          )}
        </div>
        <Loaded query={query}>
          {() => (
            <>
              {all.length === 0 && !query.more && <p class="empty">No operation is recorded here.</p>}
              <ol class="feed">
                {deeds.map((deed) => {
                  const id = deed[0].restoreId || deed[0].operationId;
                  const onToggle = () => setOpened(id === opened ? undefined : id);
                  return <Entry key={id} tree={path} deed={deed} isOpen={id === opened} onToggle={onToggle} />;
                })}
              </ol>
              {wanted && (
                <p class="more" role="status">
                  {count(deeds.length)} of the {count(all.length)} newest match. The filter knows five paths of each
                  operation.
                </p>
              )}
              <More more={query.more} />
            </>
          )}
        </Loaded>
      </section>
    </>
  );
}

interface EntryProps {
  readonly tree: string;
  readonly deed: Deed;
  readonly isOpen: boolean;
  onToggle(): void;
}

function Entry({ tree, deed, isOpen, onToggle }: EntryProps) {
  const [newest] = deed;
  const { operationId, restoreId, createTime, labels, capture, capturedBy } = newest;
  const first = deed.at(-1)?.revisions[0];
  const paths = deed.reduce((sum, each) => sum + each.paths, 0n);
  const others = paths > 1 ? ` and ${counted(paths - 1n, "other")}` : "";
  const title = first ? visible(first.path) + others : counted(paths, "path");
  const undo = useAction(async () => {
    const undoAlone = () => preview({ path: tree, point: { case: "undo", value: { operationId } } });
    if (!restoreId) return await undoAlone();
    await preview({ path: tree, point: { case: "undo", value: { restoreId } } }).catch((error: unknown) => {
      if (!hasCode(error, Code.NotFound)) throw error;
      if (deed.length === 1) return undoAlone();
      throw new Error(
        "Only its caller and administrators can undo a restore, for 30 days. Open the entry, and restore the tree to before it.",
      );
    });
  });
  // A capture has only found its directories.
  const counts = kindsOf(deed).filter(({ kind }) => !capture || kind !== RevisionKind.MAKE_DIRECTORY);
  return (
    <li>
      <div class="operation">
        <button type="button" class="opener" aria-expanded={isOpen} onClick={onToggle}>
          <ChevronRight />
          <span>
            <Name path={first ? first.path + others : title} /> {capture && <Badge>Capture</Badge>}
            {restoreId && <Badge>{labels.undo ? "Undo" : "Restore"}</Badge>}{" "}
            {paths === 1n && first ? (
              <Kind revision={first} />
            ) : (
              counts.map((each) => <KindCount key={each.kind} {...each} />)
            )}
            <small>
              <Time at={createTime} /> · {byOf(newest)}
              {capturedBy && ` · captured by ${callerName(capturedBy)}`}
              {labelTexts(labels).map((label) => ` · ${label}`)}
            </small>
          </span>
        </button>
        <button type="button" class="undo" aria-label={`Undo: ${title}`} aria-busy={undo.isBusy} onClick={undo.run}>
          <Undo2 /> <span>Undo…</span>
        </button>
      </div>
      <Problem error={undo.error} />
      {isOpen && <DeedChanges tree={tree} deed={deed} />}
    </li>
  );
}
