import { useState } from "preact/hooks";
import type { FileInfo, MoveEnd, Revision } from "#gen/common_pb.js";
import { files, recovery, unlessNotFound } from "../data/api.js";
import { usePages } from "../data/query.js";
import { type Arguments, go, linkTo } from "../data/route.js";
import { useChanges } from "../data/stream.js";
import { bytes, callerName, nameOf, visible } from "../parts/format.js";
import { Card, PageHead } from "../parts/layout.js";
import { Live, Loaded, More, Notice } from "../parts/status.js";
import { Badge, Time } from "../parts/text.js";
import { authorOf, hasContent, Kind, labelTexts, targetOf, UNSTEADY } from "./revision.js";
import { RollbackDialog } from "./rollback-dialog.js";
import { shownIn, Viewer } from "./viewer.js";

/** A file: its revisions, and beside them one's content or the difference between two. */
export function FileHistory({ path, args }: { path: string; args: Arguments }) {
  const load = async (pageToken: string, signal: AbortSignal) => {
    const live = pageToken ? undefined : await files.statFile({ path }, { signal }).catch(unlessNotFound);
    const request = { path, pageToken, pageSize: 25, follow: true };
    const page = await recovery.listRevisions(request, { signal }).catch(unlessNotFound);
    return { file: live?.file, revisions: page?.revisions ?? [], nextPageToken: page?.nextPageToken ?? "" };
  };
  // A watch reports nothing of other programs, so this also polls.
  const query = usePages(path, load, { everyMs: 5_000 });
  const stream = useChanges(path, false, query.reload);
  const [restoring, setRestoring] = useState<Revision>();
  const [news, setNews] = useState("");
  const file = query.data?.[0]?.file;
  const revisions = query.data?.flatMap((page) => page.revisions) ?? [];
  const own = revisions.filter((each) => each.path === path);
  const isDeletedOutside = !file && own[0] !== undefined && hasContent(own[0]);
  const shown = shownIn(args, file, own);
  const onRestored = (sentence: string): void => {
    setNews(sentence);
    setRestoring(undefined);
    query.reload();
    go(linkTo("files", { path }));
  };
  return (
    <>
      <PageHead title={visible(nameOf(path))} actions={<Live stream={stream} query={query} />}>
        {file && (
          <>
            {targetOf(file)
              ? `Link to ${targetOf(file)}`
              : `${bytes(file.sizeBytes)} · mode ${file.mode.toString(8).padStart(4, "0")}`}
            {file.revision > 0 ? (
              ` · revision ${file.revision}`
            ) : (
              <>
                {" "}
                · <Time at={file.updateTime} />
              </>
            )}
          </>
        )}
      </PageHead>
      <div class="news" aria-live="polite">
        {news && <Notice tone="good">{news}</Notice>}
      </div>
      {query.data && !file && (
        <Notice tone="warn">
          {isDeletedOutside ? "Another program has deleted or moved this file." : "This file was deleted or moved."}{" "}
          Restore a revision to bring it back.
        </Notice>
      )}
      {file?.externallyChanged && (
        <Notice tone="warn">Another program has changed this file. The next change keeps that as a revision.</Notice>
      )}
      <Loaded query={query}>
        {() => (
          <div class="history">
            <Card title="History">
              {revisions.length === 0 && (
                <p class="empty">
                  This file has no history yet. <code>safefile capture</code> protects it.
                </p>
              )}
              <ol class="timeline">
                {(isDeletedOutside || file?.externallyChanged) && (
                  <li>
                    <div>
                      <strong>Now</strong>{" "}
                      {file ? <Badge tone="warn">Changed outside</Badge> : <Badge tone="bad">Deleted outside</Badge>}
                      <small>by another program, not captured yet</small>
                    </div>
                  </li>
                )}
                {revisions.map((each) => (
                  <Entry
                    key={`${each.revision} ${each.path}`}
                    revision={each}
                    file={file}
                    isOwn={each.path === path}
                    isShown={each.path === path && each.revision === shown.to}
                    onRestore={setRestoring}
                  />
                ))}
              </ol>
              <More more={query.more} />
            </Card>
            <Viewer path={path} shown={shown} file={file} revisions={own} />
          </div>
        )}
      </Loaded>
      {restoring !== undefined && (
        <RollbackDialog path={path} source={restoring} onDone={onRestored} onClose={() => setRestoring(undefined)} />
      )}
    </>
  );
}

interface EntryProps {
  readonly revision: Revision;
  readonly file: FileInfo | undefined;
  /** False for a revision from before a move. */
  readonly isOwn: boolean;
  readonly isShown: boolean;
  onRestore(revision: Revision): void;
}

function Entry({ revision, file, isOwn, isShown, onRestore }: EntryProps) {
  const { path, revision: number, sourceRevision, labels, pinned, movedFrom, movedTo } = revision;
  const isCurrent = isOwn && number === file?.revision;
  const name = `${number}${isOwn ? "" : ` of ${visible(path)}`}`;
  const title = `Revision ${name}`;
  return (
    <li aria-current={isShown}>
      <div>
        <strong>{hasContent(revision) ? <a href={linkTo("files", { path, to: number })}>{title}</a> : title}</strong>{" "}
        <Kind revision={revision} /> {pinned && <Badge>Pinned</Badge>}
        <small>
          <Time at={revision.createTime} />
        </small>
        <small>
          by {authorOf(revision)}
          {revision.capturedBy && `, captured by ${callerName(revision.capturedBy)}`}
          {sourceRevision > 0 && `, from revision ${sourceRevision}`}
        </small>
        {targetOf(revision) && <small>→ {targetOf(revision)}</small>}
        {movedFrom && <OtherEnd word="from" end={movedFrom} />}
        {movedTo && <OtherEnd word="to" end={movedTo} />}
        {revision.unsteady && <small>{UNSTEADY}</small>}
        {labelTexts(labels).map((label) => (
          <small key={label}>{label}</small>
        ))}
      </div>
      {isCurrent && <small class="current">Current</small>}
      {!isCurrent && hasContent(revision) && (
        <button type="button" aria-label={`Restore revision ${name}`} onClick={() => onRestore(revision)}>
          Restore…
        </button>
      )}
    </li>
  );
}

function OtherEnd({ word, end: { path } }: { word: string; end: MoveEnd }) {
  return (
    <small>
      {word} {path ? <a href={linkTo("files", { path })}>{visible(path)}</a> : "a path that you may not read"}
    </small>
  );
}
