import { Code } from "@connectrpc/connect";
import { useMemo, useRef, useState } from "preact/hooks";
import { EntryState, type StatusEntry } from "#gen/capture_service_pb.js";
import { FileType, type Revision } from "#gen/common_pb.js";
import { hasCode, recovery } from "../data/api.js";
import { usePages } from "../data/query.js";
import { linkTo } from "../data/route.js";
import { useChanges } from "../data/stream.js";
import { count, msOf } from "../parts/format.js";
import { Card } from "../parts/layout.js";
import { useRedraw } from "../parts/redraw.js";
import { Loaded, Notice, Scanning } from "../parts/status.js";
import { Table } from "../parts/table.js";
import { Badge, PathLink, Time } from "../parts/text.js";
import { useTreeStatus } from "../protection/tree-status.js";
import { authorOf, isRemoval, Kind } from "./revision.js";
import { TreeHead } from "./tree-head.js";

/** After changes of so many paths, the list is read again instead. */
const WATCHED_MAX = 20_000;
/** Of each kind of change by other programs. */
const OUTSIDE_MAX = 5_000;

/** The newest revision of a path, and what another program has done to it since. */
interface Change {
  readonly revision: Revision;
  readonly outside: "Created" | "Changed" | "Deleted" | undefined;
}

function outsideOf(entry: StatusEntry | undefined): Change["outside"] {
  if (entry?.state === EntryState.DELETED) return "Deleted";
  if (entry?.state === EntryState.CHANGED) return "Changed";
  // The service itself makes parents without a revision.
  return entry && entry.type !== FileType.DIRECTORY ? "Created" : undefined;
}

const byOf = ({ revision, outside }: Change): string => (outside ? "another program" : authorOf(revision));
/** Nobody knows when another program has acted, so that counts as the latest. */
const timeMsOf = ({ revision, outside }: Change): number =>
  outside ? Number.MAX_SAFE_INTEGER : msOf(revision.createTime);

function midnightMs(daysAgo: number): number {
  const now = new Date();
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() - daysAgo).getTime();
}

const FILTERS: Record<string, (change: Change) => boolean> = {
  "Any time": () => true,
  Today: (change) => timeMsOf(change) >= midnightMs(0),
  "Since yesterday": (change) => timeMsOf(change) >= midnightMs(1),
  "Last 7 days": (change) => timeMsOf(change) >= midnightMs(7),
  "Deleted only": ({ revision, outside }) => (outside ? outside === "Deleted" : isRemoval(revision)),
};

/** The last change of each path in a tree, newest first. Deleted files are found here. */
export function TreeChanges({ path, isMissing }: { path: string; isMissing: boolean }) {
  const [text, setText] = useState("");
  const [filter, setFilter] = useState("Any time");
  const query = usePages(
    path,
    (pageToken, signal) => recovery.listRevisions({ path, tree: true, pageSize: 1_000, pageToken }, { signal }),
    { count: 5 },
  );
  const watched = useRef(new Map<string, Revision>()).current;
  const redraw = useRedraw();
  const status = useTreeStatus({ path, fold: false, entriesMax: OUTSIDE_MAX });
  const hasBegun = useRef(false);
  const stream = useChanges(path, true, (revision) => {
    if (revision && watched.size < WATCHED_MAX) {
      watched.set(revision.path, revision);
      status.found.entries.delete(revision.path);
    } else {
      watched.clear();
      query.reload();
      // The comparison has just begun when the watch does, and is too costly to run twice.
      if (hasBegun.current && status.isDone) status.restart();
    }
    hasBegun.current = true;
    redraw();
  });
  const listed = useMemo(() => query.data?.flatMap((page) => page.revisions) ?? [], [query.data]);
  const newest = new Map(watched);
  for (const each of listed) if (each.revision > (newest.get(each.path)?.revision ?? 0n)) newest.set(each.path, each);
  const wanted = text.trim().normalize("NFC").toLowerCase();
  const { entries, counts } = status.found;
  const rows = [...newest.values()]
    .map((revision) => ({ revision, outside: outsideOf(entries.get(revision.path)) }))
    .filter((each) => FILTERS[filter]?.(each) && `${each.revision.path}\n${byOf(each)}`.toLowerCase().includes(wanted))
    .sort((left, right) => timeMsOf(right) - timeMsOf(left));
  // An unprotected entry has a row only where it replaces a deleted one.
  const recreatedMax = listed.some(isRemoval) ? counts?.entriesUnprotected : 0n;
  const isStatusCut = [recreatedMax, counts?.entriesChanged, counts?.entriesDeleted].some(
    (each = 0n) => each > OUTSIDE_MAX,
  );
  const filters = (
    <>
      <input
        type="search"
        aria-label="Name or caller"
        placeholder="Name or caller"
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      <select aria-label="Show" value={filter} onChange={(event) => setFilter(event.currentTarget.value)}>
        {Object.keys(FILTERS).map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
    </>
  );
  return (
    <>
      <TreeHead path={path} tab="Changes" stream={stream} />
      {isMissing && <Notice tone="warn">Nothing is at this path now.</Notice>}
      {query.more && (
        <Notice tone="warn">
          This covers only the first {count(listed.length)} paths by name. Open a directory further down, or{" "}
          <button type="button" class="link" onClick={query.more}>
            search more paths
          </button>
          .
        </Notice>
      )}
      {isStatusCut && (
        <Notice tone="warn">
          Over {count(OUTSIDE_MAX)} entries differ from their history, and not all are marked here.{" "}
          <a href={linkTo("files", { path, view: "protection" })}>See how many</a>.
        </Notice>
      )}
      <Card title="Last change of each file" actions={filters}>
        {query.data && !hasCode(status.error, Code.NotFound) && (
          <Scanning scan={status}>Looking for changes by other programs…</Scanning>
        )}
        <Loaded query={query}>
          {() => (
            <Table
              rows={rows}
              keyOf={({ revision }) => revision.path}
              columns={{
                Path: ({ revision }) => <PathLink path={revision.path} />,
                Change: ({ revision, outside }) =>
                  outside ? (
                    <Badge tone={outside === "Deleted" ? "bad" : "warn"}>{outside} outside</Badge>
                  ) : (
                    <Kind revision={revision} />
                  ),
                By: byOf,
                When: ({ revision, outside }) =>
                  outside ? <span class="muted">Not captured yet</span> : <Time at={revision.createTime} />,
                "Restore the tree": ({ revision, outside }) =>
                  !outside && (
                    <a href={linkTo("restores", { view: "new", path, at: msOf(revision.createTime) - 1 })}>
                      to before this…
                    </a>
                  ),
              }}
              right={["Restore the tree"]}
              empty="No change matches."
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}
