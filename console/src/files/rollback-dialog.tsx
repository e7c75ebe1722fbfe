import { Code } from "@connectrpc/connect";
import { useState } from "preact/hooks";
import type { Revision } from "#gen/common_pb.js";
import { useAction } from "../data/action.js";
import { files, hasCode, infoOf, recovery, unlessNotFound } from "../data/api.js";
import { useQuery } from "../data/query.js";
import { Dialog } from "../parts/dialog.js";
import { nameOf, visible } from "../parts/format.js";
import { Loaded, Notice } from "../parts/status.js";
import { KeepTimes } from "../restores/keep-times.js";
import { Content } from "./content.js";
import { Difference } from "./difference.js";
import { UNSTEADY } from "./revision.js";

interface RollbackProps {
  readonly path: string;
  /** A revision of this path, or of an earlier name of the file. */
  readonly source: Pick<Revision, "path" | "revision" | "unsteady">;
  onDone(sentence: string): void;
  onClose(): void;
}

/** Shows what a revision would change, and replaces only the content that it has shown. */
export function RollbackDialog({ path, source, onDone, onClose }: RollbackProps) {
  const { revision } = source;
  const basePath = source.path === path ? "" : source.path;
  const [attempt, setAttempt] = useState(0);
  const [keepTimes, setKeepTimes] = useState(true);
  const preview = useQuery(String(attempt), async (signal) => {
    // The etag comes first. If the file changes before it is compared, the rollback is refused.
    const etag = (await files.statFile({ path }, { signal }).catch(unlessNotFound))?.file?.etag;
    if (!etag) return { precondition: { ifRevision: 0n } };
    return {
      precondition: { etag },
      diff: await recovery.diffRevisions({ path, basePath, baseRevision: revision }, { signal }),
    };
  });
  const action = useAction(async (requestId) => {
    const options = { requestId, precondition: preview.data!.precondition };
    try {
      const copy = {
        targetPath: path,
        overwrite: true,
        targetPrecondition: options.precondition,
        options: { requestId },
      };
      const { result } = await (basePath
        ? files.copyFile({ path: basePath, revision, ...copy })
        : recovery.rollbackFile({ path, revision, keepTimes, options }));
      const kept = result?.backupRevision ? ` What it replaced is kept as revision ${result.backupRevision}.` : "";
      onDone(
        `Revision ${revision}${basePath && ` of ${visible(basePath)}`} is back, as revision ${result?.revision?.revision}.${kept}`,
      );
    } catch (error) {
      if (infoOf(error)?.reason !== "PRECONDITION_FAILED" && !hasCode(error, Code.AlreadyExists)) throw error;
      setAttempt(attempt + 1);
      throw new Error("The file has changed since the preview, so nothing was restored. Check the new preview.");
    }
  });
  const title = `Restore revision ${revision} of ${visible(basePath || nameOf(path))}?`;
  return (
    <Dialog title={title} verb="Restore" action={action} isReady={preview.data !== undefined} onClose={onClose}>
      <p class="muted">
        This makes a new revision, so you can undo it.
        {basePath && " As a copy from the old name, it gets the present as its modification time."}
      </p>
      {!basePath && <KeepTimes isOn={keepTimes} onChange={setKeepTimes} />}
      {source.unsteady && <Notice tone="warn">This revision is unsteady. {UNSTEADY}</Notice>}
      <div class="card">
        <Loaded query={preview}>
          {({ diff }) =>
            diff ? (
              <Difference answer={diff} titles={["Now", "Afterwards"]} isReversed />
            ) : (
              <Content path={source.path} version={revision} />
            )
          }
        </Loaded>
      </div>
    </Dialog>
  );
}
