import { useState } from "preact/hooks";
import type { AuditEvent } from "#gen/admin_service_pb.js";
import { ErrorReason } from "#gen/errors_pb.js";
import { admin } from "../data/api.js";
import { usePages } from "../data/query.js";
import { type Arguments, go, linkTo, typedPath } from "../data/route.js";
import { callerName, count, nameOf, visible, words } from "../parts/format.js";
import { Card, PageHead } from "../parts/layout.js";
import { Loaded, Notice } from "../parts/status.js";
import { Table } from "../parts/table.js";
import { Badge, PathLink, Time } from "../parts/text.js";

export function Audit({ args: { path = "", id: identity = "" } }: { args: Arguments }) {
  const query = usePages("", (pageToken, signal) => admin.listAuditEvents({ path, identity, pageToken }, { signal }));
  const [wanted, setWanted] = useState({ path, id: identity });
  const search = (event: Event): void => {
    event.preventDefault();
    go(linkTo("audit", { path: typedPath(wanted.path.trim()), id: wanted.id.trim() }));
    query.reload();
  };
  const field = (name: keyof typeof wanted, label: string) => (
    <input
      aria-label={label}
      placeholder={label}
      value={wanted[name]}
      onInput={(event) => setWanted({ ...wanted, [name]: event.currentTarget.value })}
    />
  );
  const filter = (
    <form class="actions" onSubmit={search}>
      {field("path", "Path")}
      {field("id", "Caller")}
      <button type="submit">Search</button>
    </form>
  );
  return (
    <>
      <PageHead title="Audit trail">What callers did, and what they were refused.</PageHead>
      {query.data?.[0]?.recording === false && (
        <Notice tone="info">
          This replica records no calls. The setting <code>audit: on</code> turns that on.
        </Notice>
      )}
      {query.data?.[0]?.recording && !query.data[0].recordingReads && (
        <Notice tone="info">
          Reads that were allowed are not recorded. The setting <code>auditReads: true</code> turns that on.
        </Notice>
      )}
      {query.data?.some((page) => page.damagedFiles.length > 0) && (
        <Notice tone="warn">
          Events may be missing, because the trail is damaged. Run <code>safefile audit verify</code>.
        </Notice>
      )}
      <Card title="Events" actions={filter}>
        <Loaded query={query}>
          {(pages) => (
            <Table
              rows={pages.flatMap((page) => page.events)}
              keyOf={(event) => event.eventId}
              columns={{
                Call: ({ method, note, callCount, possibleRead }) => (
                  <div>
                    <strong>{nameOf(method)}</strong> {callCount > 1 && `× ${count(callCount)}`}
                    {possibleRead && <Badge>Possible read</Badge>}
                    <small>{visible(note)}</small>
                  </div>
                ),
                Path: ({ paths: [first], pathCount }) =>
                  first !== undefined && (
                    <div>
                      <PathLink path={first} /> {pathCount > 1 && `and ${count(pathCount - 1)} more`}
                    </div>
                  ),
                Caller: (event) => callerName(event.identity),
                Time: (event) => <Time at={event.eventTime} />,
                Result: resultOf,
              }}
              empty={`No event matches.${pages[0]?.recordingReads ? "" : " That does not show that nobody has read a file."}`}
              more={query.more}
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}

function resultOf({ begun, code, reason }: AuditEvent) {
  if (begun) return <Badge>Begun</Badge>;
  return code === 0 ? <Badge tone="good">Done</Badge> : <Badge tone="bad">{words(ErrorReason[reason])}</Badge>;
}
