import { Code } from "@connectrpc/connect";
import { FileType, type Revision } from "#gen/common_pb.js";
import { hasCode, past } from "../data/api.js";
import { linkTo } from "../data/route.js";
import { useScan } from "../data/scan.js";
import { authorOf } from "../files/revision.js";
import { Filtered, GROUP_ROWS_MAX, groupOf, type Searchable } from "../parts/filtered.js";
import { moment, msOf, nameOf } from "../parts/format.js";
import { searchKey } from "../parts/names.js";
import { Scanning } from "../parts/status.js";
import { PathLink } from "../parts/text.js";

/** Nobody knows when another program has acted until a capture finds it, so that counts as the latest. */
const NOT_CAPTURED = Number.MAX_SAFE_INTEGER;

interface Row extends Searchable {
  readonly by: string;
  readonly timeMs: number;
  /** The topmost directory above the file that is gone, too. */
  readonly directory: string | undefined;
}

const rowOf = (path: string, deletion: Revision | undefined, directory: string | undefined): Row => ({
  path,
  directory,
  key: searchKey(path),
  by: deletion ? authorOf(deletion) : "another program",
  timeMs: deletion ? msOf(deletion.createTime) : NOT_CAPTURED,
});

function topmostIn(directories: ReadonlySet<string>, path: string): string | undefined {
  const names = path.split("/");
  return names.map((_, at) => names.slice(0, at).join("/")).find((each) => directories.has(each));
}

/** The page of a deleted directory knows whether one point brings back all of it. */
function WayBack({ tree, row: { path, timeMs, directory } }: { tree: string; row: Row }) {
  if (directory !== undefined) return <PathLink path={directory} text={`${nameOf(directory)} as it last was…`} />;
  if (timeMs === NOT_CAPTURED) return <a href={linkTo("files", { path })}>its revisions…</a>;
  return <a href={linkTo("restores", { view: "new", path: tree, at: timeMs - 1 })}>the tree before this…</a>;
}

/** The files of a tree that are gone, the latest first. */
export function Deleted({ path }: { path: string }) {
  const scan = useScan(
    () => groupOf<Row>("Deleted or moved", "bad"),
    async (group, signal, show) => {
      let pageToken = "";
      const gone = new Set<string>();
      do {
        const page = await past.listDeleted({ path, recursive: true, pageSize: 1_000, pageToken }, { signal });
        // A directory is listed before its entries.
        for (const each of page.entries)
          if (each.type === FileType.DIRECTORY && !topmostIn(gone, each.path)) gone.add(each.path);
        const files = page.entries.filter(({ type }) => type !== FileType.DIRECTORY);
        group.total += files.length;
        group.rows.push(...files.map((each) => rowOf(each.path, each.deletion, topmostIn(gone, each.path))));
        // The pages come by name, so the latest may be on the last one.
        group.rows.sort((left, right) => right.timeMs - left.timeMs).splice(GROUP_ROWS_MAX);
        pageToken = page.nextPageToken;
        show();
      } while (pageToken);
    },
  );
  if (hasCode(scan.error, Code.NotFound)) return <p class="empty">History knows of nothing here.</p>;
  return (
    <>
      <Scanning scan={scan}>Searching the tree. Later deletions may follow…</Scanning>
      <Filtered
        groups={[scan.found]}
        columns={{
          Path: (row) => <PathLink path={row.path} />,
          By: ({ by }) => by,
          When: ({ timeMs }) => (
            <span class="muted">{timeMs === NOT_CAPTURED ? "Not captured yet" : moment(timeMs)}</span>
          ),
          "Way back": (row) => <WayBack tree={path} row={row} />,
        }}
        right={["When", "Way back"]}
        empty={scan.isDone ? "No file is gone." : "Nothing so far."}
      />
    </>
  );
}
