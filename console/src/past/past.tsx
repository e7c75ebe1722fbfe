import { Download } from "lucide-preact";
import { useState } from "preact/hooks";
import { type FileInfo, FileType } from "#gen/common_pb.js";
import type { PathNote } from "#gen/history_service_pb.js";
import { useAction } from "../data/action.js";
import { past } from "../data/api.js";
import { usePages, useQuery } from "../data/query.js";
import { type Arguments, go, linkTo } from "../data/route.js";
import { Content, download } from "../files/content.js";
import { Entries } from "../files/entries.js";
import { targetOf, UNSTEADY } from "../files/revision.js";
import { TreeHead } from "../files/tree-head.js";
import { bytes, counted } from "../parts/format.js";
import { Card, Tabs } from "../parts/layout.js";
import { isWithin } from "../parts/names.js";
import { Loaded, Loading, Notice, Problem } from "../parts/status.js";
import { Table } from "../parts/table.js";
import { PathLink, Sentence } from "../parts/text.js";
import { Differences } from "./differences.js";
import { DeletedDirectory } from "./gone.js";
import { type LastState, lastStateOf } from "./last-state.js";
import { type Offers, type PointArguments, PointFields, pointIn, pointText, toPoint, useOffers } from "./point.js";

interface Place {
  readonly path: string;
  readonly point: PointArguments;
}

type Offered = { readonly offered: Offers };

/** A directory or a file as it was at a time, in a snapshot, or after an operation. */
export function Past({ path, args }: { path: string; args: Arguments }) {
  const offered = useOffers(path);
  const point = pointIn(args);
  if (point?.snapshot && !offered.data && !offered.error) return <Loading />;
  // The way up from the tree of a snapshot leads to directories that the snapshot does not have.
  const below = offered.data?.find(
    (each) => point?.snapshot && each.point.snapshot === point.snapshot && !isWithin(path, each.tree),
  );
  if (below)
    return (
      <>
        <Notice tone="info">
          The snapshot has only <PathLink path={below.tree} args={{ view: "past", ...point }} />. This is what the
          history knows of its time.
        </Notice>
        <At key={below.timeMs} path={path} point={{ at: String(below.timeMs) }} args={args} offered={offered} />
      </>
    );
  if (point) return <At key={JSON.stringify(point)} path={path} point={point} args={args} offered={offered} />;
  return <Latest path={path} args={args} offered={offered} />;
}

function Latest({ path, args, offered }: { path: string; args: Arguments } & Offered) {
  const query = useQuery(String(offered.data !== undefined), async (signal) =>
    offered.data ? await lastStateOf(path, offered.data, signal) : undefined,
  );
  if (query.data) return <At path={path} {...query.data} args={args} offered={offered} />;
  return (
    <>
      <TreeHead path={path} tab="Past" />
      <Loaded query={offered}>{() => <Loaded query={query}>{() => null}</Loaded>}</Loaded>
    </>
  );
}

function At({ path, point, deletion, args, offered }: Place & LastState & Offered & { args: Arguments }) {
  // What the form holds, even before Show is pressed.
  const [chosen, setChosen] = useState<PointArguments>();
  const wanted = chosen ?? point;
  // A snapshot of a tree further down has nothing of this directory.
  const known = [...(offered.data ?? []), ...(offered.labelled ?? [])];
  const tree = known.find((each) => wanted.snapshot && each.point.snapshot === wanted.snapshot)?.tree ?? "";
  const place = { path: tree.length > path.length ? tree : path, ...wanted };
  const show = (event: Event): void => {
    event.preventDefault();
    go(linkTo("files", { ...place, view: "past", tab: args.tab }));
  };
  const query = useQuery("", (signal) => past.statPast({ path, point: toPoint(point) }, { signal }));
  const isFile = query.data !== undefined && query.data.file?.type !== FileType.DIRECTORY;
  const link = (tab?: string) => linkTo("files", { path, view: "past", ...point, tab });
  const isSince = args.tab === "since";
  const tabs = (
    <Tabs
      label="Show"
      current={isSince ? "Since then" : "Then"}
      links={{ Then: link(), "Since then": link("since") }}
    />
  );
  return (
    <>
      <TreeHead path={path} tab="Past" restored={deletion && !chosen ? { path } : place} isFile={isFile} />
      {deletion?.restoreTime && <DeletedDirectory path={path} deletion={deletion} />}
      <form class="point" onSubmit={show}>
        <PointFields point={wanted} offered={offered} onChange={setChosen} />
        <button type="submit" class="primary">
          Show
        </button>
      </form>
      <Loaded query={query}>
        {({ file, note, pointNote }) => (
          <>
            {pointNote && (isFile || !isSince) && (
              <Notice tone="info">
                <Sentence text={pointNote} />
              </Notice>
            )}
            {note && (
              <Notice tone="warn">
                <Sentence text={note} />
              </Notice>
            )}
            {isFile ? (
              <PastFile file={file!} point={point} />
            ) : (
              <Card title={pointText(point)} actions={tabs}>
                {isSince ? <Differences path={path} base={toPoint(point)} /> : <Listing path={path} point={point} />}
              </Card>
            )}
          </>
        )}
      </Loaded>
    </>
  );
}

function Listing({ path, point }: Place) {
  const request = { path, point: toPoint(point), pageSize: 200 };
  const query = usePages("", async (first, signal) => {
    // A page is empty if none of its paths existed then.
    for (let pageToken = first; ; ) {
      const page = await past.listPast({ ...request, pageToken }, { signal });
      pageToken = page.nextPageToken;
      if (!pageToken || page.files.length + page.unknown.length + page.notes.length > 0) return page;
    }
  });
  const unknown = query.data?.flatMap((page) => page.unknown) ?? [];
  const notes = query.data?.flatMap((page) => page.notes) ?? [];
  return (
    <Loaded query={query}>
      {(pages) => (
        <>
          {unknown.length > 0 && (
            <Notice tone="warn">
              This list may lack {counted(unknown.length, "path")} that history does not know. See below.
            </Notice>
          )}
          <Entries
            entries={pages.flatMap((page) => page.files)}
            args={{ view: "past", ...point }}
            empty="History knows of nothing here at that point."
            more={query.more}
          />
          {unknown.length + notes.length > 0 && <Doubts doubts={[...unknown, ...notes]} />}
        </>
      )}
    </Loaded>
  );
}

const Doubts = ({ doubts }: { doubts: readonly PathNote[] }) => (
  <div class="doubts">
    <Table
      rows={doubts}
      keyOf={({ path, note }) => `${path}\n${note}`}
      columns={{
        "Not certain": ({ path }) => <PathLink path={path} />,
        Why: ({ note }) => (
          <span>
            <Sentence text={note} />
          </span>
        ),
      }}
      atOnce={20}
      empty=""
    />
  </div>
);

function PastFile({ file, point }: { file: FileInfo; point: PointArguments }) {
  const { path, revision, sizeBytes } = file;
  const save = useAction(() => download(path, toPoint(point)));
  const target = targetOf(file);
  const actions = (
    <>
      <span class="muted">
        {revision > 0 ? `Revision ${revision}` : "No history, and unchanged since"}
        {!target && ` · ${bytes(sizeBytes)}`}
      </span>
      {!target && (
        <button
          type="button"
          class="quiet"
          aria-label="Download"
          title="Download"
          aria-busy={save.isBusy}
          onClick={save.run}
        >
          <Download />
        </button>
      )}
    </>
  );
  return (
    <Card title={pointText(point)} actions={actions}>
      <Problem error={save.error} />
      {file.unsteady && <Notice tone="warn">This revision is unsteady. {UNSTEADY}</Notice>}
      {target ? <p class="empty">A symbolic link to {target}</p> : <Content path={path} version={toPoint(point)} />}
    </Card>
  );
}
