import { Code } from "@connectrpc/connect";
import { useState } from "preact/hooks";
import { FileType, type Revision } from "#gen/common_pb.js";
import { useAction } from "../data/action.js";
import { hasCode, past } from "../data/api.js";
import { linkTo } from "../data/route.js";
import { useScan } from "../data/scan.js";
import { authorOf } from "../files/revision.js";
import { RollbackDialog } from "../files/rollback-dialog.js";
import { Filtered, GROUP_ROWS_MAX, groupOf, type Searchable } from "../parts/filtered.js";
import { moment, msOf, nameOf, visible } from "../parts/format.js";
import { searchKey } from "../parts/names.js";
import { Notice, Problem, ScanAge, Scanning } from "../parts/status.js";
import { PathLink } from "../parts/text.js";
import { deletionOf } from "../past/last-state.js";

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

type Source = Pick<Revision, "path" | "revision" | "unsteady">;

/** Brings back one file, and nothing else. The page of a deleted directory knows how to bring back all of that. */
function WayBack({ tree, row, onChosen }: { tree: string; row: Row; onChosen(source: Source): void }) {
  const { path, timeMs, directory } = row;
  const action = useAction(async () => {
    const { file, soundRevision } = (await deletionOf(path)) ?? {};
    if (!file?.last) throw new Error("The file is back already, or no content of it is kept.");
    onChosen(soundRevision ? { path, revision: soundRevision, unsteady: false } : { ...file.last, path });
  });
  return (
    <div>
      <button
        type="button"
        class="link"
        aria-label={`Bring back ${visible(path)}`}
        aria-busy={action.isBusy}
        onClick={action.run}
      >
        Bring back…
      </button>
      <small>
        {directory !== undefined ? (
          <PathLink path={directory} text={`${nameOf(directory)} as it last was…`} />
        ) : (
          timeMs !== NOT_CAPTURED && (
            <a href={linkTo("restores", { view: "new", path: tree, at: timeMs - 1, way: "missing" })}>
              all files deleted since…
            </a>
          )
        )}
      </small>
      <Problem error={action.error} />
    </div>
  );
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
  const [source, setSource] = useState<Source>();
  const [news, setNews] = useState("");
  const onRestored = (sentence: string): void => {
    setNews(`${visible(source?.path ?? "")}: ${sentence}`);
    setSource(undefined);
    scan.restart();
  };
  if (hasCode(scan.error, Code.NotFound)) return <p class="empty">History knows of nothing here.</p>;
  return (
    <>
      {news && <Notice tone="good">{news}</Notice>}
      {source && (
        <RollbackDialog path={source.path} source={source} onDone={onRestored} onClose={() => setSource(undefined)} />
      )}
      <Scanning scan={scan}>Searching the tree. Later deletions may follow…</Scanning>
      <Filtered
        groups={[scan.found]}
        columns={{
          Path: (row) => <PathLink path={row.path} />,
          By: ({ by }) => by,
          When: ({ timeMs }) => (
            <span class="muted">{timeMs === NOT_CAPTURED ? "Not captured yet" : moment(timeMs)}</span>
          ),
          "Way back": (row) => <WayBack tree={path} row={row} onChosen={setSource} />,
        }}
        right={["When", "Way back"]}
        empty={scan.isDone ? "No file is gone." : "Nothing so far."}
      />
      <ScanAge scan={scan} />
    </>
  );
}
