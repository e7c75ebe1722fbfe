import { useMemo, useRef, useState } from "preact/hooks";
import type { Revision } from "#gen/common_pb.js";
import { recovery } from "../data/api.js";
import { usePages } from "../data/query.js";
import { linkTo } from "../data/route.js";
import { useChanges } from "../data/stream.js";
import { count, msOf } from "../parts/format.js";
import { Card } from "../parts/layout.js";
import { useRedraw } from "../parts/redraw.js";
import { Loaded, Notice } from "../parts/status.js";
import { Table } from "../parts/table.js";
import { PathLink, Time } from "../parts/text.js";
import { DirectoryHead } from "./directory.js";
import { authorOf, isRemoval, Kind } from "./revision.js";

/** After changes of so many paths, the list is read again instead. */
const WATCHED_MAX = 20_000;

function midnightMs(daysAgo: number): number {
  const now = new Date();
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() - daysAgo).getTime();
}

const FILTERS: Record<string, (revision: Revision) => boolean> = {
  "Any time": () => true,
  Today: ({ createTime }) => msOf(createTime) >= midnightMs(0),
  "Since yesterday": ({ createTime }) => msOf(createTime) >= midnightMs(1),
  "Last 7 days": ({ createTime }) => msOf(createTime) >= midnightMs(7),
  "Deleted only": isRemoval,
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
  const stream = useChanges(path, true, (revision) => {
    if (revision && watched.size < WATCHED_MAX) watched.set(revision.path, revision);
    else {
      watched.clear();
      query.reload();
    }
    redraw();
  });
  const listed = useMemo(() => query.data?.flatMap((page) => page.revisions) ?? [], [query.data]);
  const newest = new Map(watched);
  for (const each of listed) if (each.revision > (newest.get(each.path)?.revision ?? 0n)) newest.set(each.path, each);
  const wanted = text.trim().normalize("NFC").toLowerCase();
  const rows = [...newest.values()]
    .filter((each) => FILTERS[filter]?.(each) && `${each.path}\n${authorOf(each)}`.toLowerCase().includes(wanted))
    .sort((left, right) => msOf(right.createTime) - msOf(left.createTime));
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
      <DirectoryHead path={path} tab="Changes" stream={stream} />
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
      <Card title="Last change of each file" actions={filters}>
        <Loaded query={query}>
          {() => (
            <Table
              rows={rows}
              keyOf={(each) => each.path}
              columns={{
                Path: (each) => <PathLink path={each.path} />,
                Change: (each) => <Kind revision={each} />,
                By: authorOf,
                When: (each) => <Time at={each.createTime} />,
                "Restore the tree": (each) => (
                  <a href={linkTo("restores", { view: "new", path, at: msOf(each.createTime) - 1 })}>to before this…</a>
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
