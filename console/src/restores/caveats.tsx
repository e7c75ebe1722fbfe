import type { RestoreProgress } from "#gen/recovery_service_pb.js";
import { count, visible } from "../parts/format.js";
import { Notice } from "../parts/status.js";
import { Sentence } from "../parts/text.js";

/** In what the tree differs from its point, although nothing has failed. */
export function Caveats({ progress }: { progress: RestoreProgress }) {
  const examples = progress.extraPaths.map(visible).join(", ");
  const caveats = [
    [progress.filesExtra, `Newer files that stay${examples && `, such as ${examples}`}`],
    [progress.timesNotKept, "Files that get the present as their modification time"],
    [progress.filesUnsteady, "Files whose content was read while another program wrote it, and needs a check"],
    [progress.hardLinksNotKept, "Hard links that have come back as copies"],
    [progress.entriesNarrowed, "Entries that get a narrower mode, to stay private"],
    [progress.modesWidened, "Existing files that get a mode that admits more users"],
    [progress.ownersNotKept, "Entries that lack their owner or group, because the service does not run as root"],
    [progress.attributesNotKept, "Entries that lack an ACL, an extended attribute or a special bit"],
    [progress.directoryTimesNotKept, "Directories of other users, which did not get their times"],
  ] as const;
  const found = caveats.filter(([paths]) => paths > 0n);
  return (
    <>
      {progress.pointNote && (
        <Notice tone="info">
          <Sentence text={progress.pointNote} />
        </Notice>
      )}
      {found.length > 0 && (
        <Notice tone="warn">
          {found.map(([paths, text]) => (
            <p key={text}>
              {text}: {count(paths)}.
            </p>
          ))}
        </Notice>
      )}
    </>
  );
}
