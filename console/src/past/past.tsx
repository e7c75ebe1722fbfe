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
import { targetOf } from "../files/revision.js";
import { TreeHead } from "../files/tree-head.js";
import { bytes, counted, visible } from "../parts/format.js";
import { Card, Tabs } from "../parts/layout.js";
import { Loaded, Notice, Problem } from "../parts/status.js";
import { Table } from "../parts/table.js";
import { PathLink } from "../parts/text.js";
import { anHourAgo, type PointArguments, PointFields, pointIn, pointText, toPoint, useSnapshots } from "./point.js";
import { Since } from "./since.js";

interface Place {
  readonly path: string;
  readonly point: PointArguments;
}

/** A directory or a file as it was at a time, in a snapshot, or after an operation. */
export function Past({ path, args }: { path: string; args: Arguments }) {
  const [fallback] = useState(anHourAgo);
  const point = pointIn(args) ?? fallback;
  const key = JSON.stringify(point);
  const query = useQuery(key, (signal) => past.statPast({ path, point: toPoint(point) }, { signal }));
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
      <TreeHead path={path} tab="Past" point={point} isFile={isFile} />
      <PointForm key={key} path={path} point={point} tab={args.tab} />
      <Loaded query={query}>
        {({ file, note }) => (
          <>
            {note && <Notice tone="warn">{visible(note)}</Notice>}
            {isFile ? (
              <PastFile key={key} file={file!} point={point} />
            ) : (
              <Card key={key} title={pointText(point)} actions={tabs}>
                {isSince ? <Since path={path} point={toPoint(point)} /> : <Listing path={path} point={point} />}
              </Card>
            )}
          </>
        )}
      </Loaded>
    </>
  );
}

function PointForm({ path, point, tab }: Place & { tab: string | undefined }) {
  const [wanted, setWanted] = useState(point);
  const offered = useSnapshots(path);
  const show = (event: Event): void => {
    event.preventDefault();
    // A snapshot of a tree further down has nothing of this directory.
    const tree = offered.data?.find(({ name }) => name === wanted.snapshot)?.path ?? "";
    go(linkTo("files", { path: tree.length > path.length ? tree : path, view: "past", ...wanted, tab }));
  };
  return (
    <form class="point" onSubmit={show}>
      <PointFields point={wanted} offered={offered} onChange={setWanted} />
      <button type="submit" class="primary">
        Show
      </button>
    </form>
  );
}

function Listing({ path, point }: Place) {
  const request = { path, point: toPoint(point), pageSize: 200 };
  const query = usePages("", (pageToken, signal) => past.listPast({ ...request, pageToken }, { signal }));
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
      columns={{ "Not certain": ({ path }) => <PathLink path={path} />, Why: ({ note }) => visible(note) }}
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
      {target ? <p class="empty">A symbolic link to {target}</p> : <Content path={path} version={toPoint(point)} />}
    </Card>
  );
}
