/** The mistakes by which `restore --make-room` would drop what it must keep. */
import type { Plant } from "./plants.js";

const CANDIDATES = { file: "services/restore/space/candidates.js", suite: "make room" } as const;
const STORED = { file: "services/history/purge/stored-drops.js", suite: "make room" } as const;
const LISTED = { file: "services/restore/space/listed-drops.js", suite: "make room" } as const;

export const MAKE_ROOM_PLANTS: readonly Plant[] = [
  {
    ...LISTED,
    name: "make-room trusts the etag of a listed file",
    text: "stat.links >= links",
    planted: "false",
    says: /has dropped what was not listed/,
  },
  {
    ...LISTED,
    name: "make-room ignores the unsaved paths",
    text: "kept.has(step.path)",
    planted: "false",
    says: /has dropped what was not saved/,
  },
  {
    ...CANDIDATES,
    name: "make-room does not ask who made a revision",
    text: "!isOutside(info)",
    planted: "false",
    says: /has dropped a change made through Safefile/,
  },
  {
    ...CANDIDATES,
    name: "make-room does not ask when a revision was written",
    text: "writtenMs > timeMs",
    planted: "true",
    says: /has dropped what is older than the point/,
  },
  {
    ...STORED,
    name: "make-room ignores pins",
    text: "holds: manifest",
    planted: "pins: [], holds: manifest",
    says: /has dropped a pin/,
  },
  {
    ...STORED,
    name: "make-room ignores the snapshots of callers",
    file: "services/model/snapshot.js",
    text: "role !== undefined &&",
    planted: "role === undefined ||",
    says: /has dropped a caller's snapshot/,
  },
  {
    ...STORED,
    name: "make-room ignores the good states of alarms",
    file: "services/model/snapshot.js",
    text: "&& role.finding)",
    planted: "&& false)",
    says: /has dropped an alarm's good state/,
  },
];
