import { files } from "../data/api.js";
import { usePages } from "../data/query.js";
import { useChanges } from "../data/stream.js";
import { visible } from "../parts/format.js";
import { Card } from "../parts/layout.js";
import { Loaded } from "../parts/status.js";
import { Table } from "../parts/table.js";
import { Entries } from "./entries.js";
import { TreeHead } from "./tree-head.js";

export function Directory({ path }: { path: string }) {
  // A watch reports nothing of other programs, nor of parents that a deeper change has made. So this also polls.
  const query = usePages(path, (pageToken, signal) => files.listFiles({ path, pageToken, pageSize: 200 }, { signal }), {
    everyMs: 10_000,
  });
  const stream = useChanges(path, false, query.reload);
  const entries = query.data?.flatMap((page) => page.files) ?? [];
  const leftOut = query.data?.flatMap((page) => page.leftOut) ?? [];
  return (
    <>
      <TreeHead path={path} tab="Contents" live={{ stream, query }} />
      <div class="card">
        <Loaded query={query}>
          {() => (
            <Entries
              entries={entries}
              empty="Nothing to show here. Deleted files are listed under Operations."
              more={query.more}
            />
          )}
        </Loaded>
      </div>
      {leftOut.length > 0 && (
        <Card
          title="Names that Safefile cannot use"
          actions={<small>They are reserved, or their paths are too long.</small>}
        >
          <Table
            rows={leftOut}
            keyOf={({ name }) => name.join()}
            columns={{ Name: ({ name }) => visible(new TextDecoder().decode(name)), Problem: ({ reason }) => reason }}
            empty=""
          />
        </Card>
      )}
    </>
  );
}
