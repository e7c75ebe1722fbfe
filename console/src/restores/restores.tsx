import { recovery } from "../data/api.js";
import { usePages } from "../data/query.js";
import { type Arguments, linkTo } from "../data/route.js";
import { callerName, count } from "../parts/format.js";
import { PageHead } from "../parts/layout.js";
import { Loaded } from "../parts/status.js";
import { Table } from "../parts/table.js";
import { Time } from "../parts/text.js";
import { withPoint } from "./plan.js";
import { RestoreForm } from "./restore-form.js";
import { RestoreJob } from "./restore-job.js";
import { Point, State, titleOf } from "./summary.js";
import { UndoForm } from "./undo-form.js";

export function Restores({ args }: { args: Arguments }) {
  if (args.id) return <RestoreJob restoreId={args.id} />;
  if (args.view === "undo") return <UndoForm args={args} />;
  return args.view === "new" ? <RestoreForm args={args} /> : <List />;
}

async function readPage(pageToken: string, signal: AbortSignal) {
  const { restores, nextPageToken } = await recovery.listRestores({ pageToken, pageSize: 25 }, { signal });
  return { restores: await Promise.all(restores.map((each) => withPoint(each, restores, signal))), nextPageToken };
}

function List() {
  const query = usePages("", readPage, { everyMs: 3_000 });
  const start = (
    <a class="button primary" href={linkTo("restores", { view: "new" })}>
      Restore a tree…
    </a>
  );
  return (
    <>
      <PageHead title="Restores" actions={start}>
        Jobs that bring a tree back to an earlier time. They go on when you close this page.
      </PageHead>
      <div class="card">
        <Loaded query={query}>
          {(pages) => (
            <Table
              rows={pages.flatMap((page) => page.restores)}
              keyOf={(restore) => restore.restoreId}
              columns={{
                Job: (restore) => (
                  <a class="path" href={linkTo("restores", { id: restore.restoreId })}>
                    {titleOf(restore)}
                  </a>
                ),
                State: (restore) => <State restore={restore} />,
                "Back to": (restore) => <Point restore={restore} />,
                By: (restore) => callerName(restore.identity),
                Started: (restore) => <Time at={restore.createTime} />,
                Changes: ({ request, progress }) =>
                  progress &&
                  `${count(progress.filesRestored + progress.filesDeleted)} ${request?.dryRun ? "planned" : "made"}`,
              }}
              right={["Changes"]}
              empty="There is no restore that you may see."
              more={query.more}
            />
          )}
        </Loaded>
      </div>
    </>
  );
}
