/** The mistakes that would break a group of changes. */
import type { Plant } from "./plants.js";

const IN_GROUPS = { suite: "queued changes" } as const;

export const GROUP_PLANTS: readonly Plant[] = [
  {
    ...IN_GROUPS,
    name: "the riders of a stopped group get no aborts",
    file: "services/storage/journal/journals.js",
    text: "[operation, ...followers.toReversed()]",
    planted: "[operation]",
    says: /I5: a refused change can come back/,
    by: { only: "fails behind the journal" },
  },
  {
    ...IN_GROUPS,
    name: "a rider's request id is not looked up",
    file: "services/write/pipeline/backup.js",
    text: "this.isNew(follower, path, head)",
    planted: "true",
    says: /I5: carried out twice/,
    by: { only: "a repeated request" },
  },
  {
    ...IN_GROUPS,
    name: "a request joins a group twice",
    file: "services/write/pipeline/grouping.js",
    text: " && !isRepeated",
    planted: "",
    says: /I5: carried out twice/,
    by: { only: "queues twice" },
  },
  {
    ...IN_GROUPS,
    name: "a group commits a rider whose caller has gone",
    file: "services/write/pipeline/group.js",
    text: "this.followers.some(({ operation }) => operation.signal.aborted)",
    planted: "false",
    says: /I5: a refused change appears/,
    by: { only: "caller leaves" },
  },
  {
    name: "a replay takes the first record of a group for the newest",
    file: "services/model/record.js",
    text: "(left.baseRevision ?? 0) - (right.baseRevision ?? 0)",
    planted: "0",
    suite: "torn groups",
    says: /I1: the file is not its newest revision|history/,
    by: { only: "leaves 3 of 3" },
  },
  {
    name: "a replay keeps a rider whose carrier is aborted",
    file: "services/storage/recovery/history.js",
    text: "leader && aborted.has(leader)",
    planted: "false",
    suite: "torn groups",
    says: /is built on/,
    by: { only: "has aborted the first" },
  },
  {
    name: "a replay reads the rest of a group behind a final checkpoint",
    file: "services/storage/recovery/replay-log.js",
    text: "!base || base.leader === leader",
    planted: "false",
    suite: "torn groups",
    says: /I5: a refused change appears/,
    by: { only: "has written the final" },
  },
];
