/** The mistakes that would break a committed change that waits for its publication. */
import type { Plant } from "./plants.js";

const COMES_BACK = { suite: "waiting", says: /I3: the waiting change has replaced a later one/ } as const;

export const WAITING_PLANTS: readonly Plant[] = [
  {
    name: "a writer takes a waiting baton without publishing its change",
    file: "services/storage/protocol/takeover.js",
    text: "await this.resolver.finish(seen.last, path);",
    planted: "",
    suite: "waiting",
    says: /I4: an old file passes for an outside change/,
    by: { only: "holds up no barrier" },
  },
  {
    ...COMES_BACK,
    name: "a writer takes a waiting baton before the publication is durable",
    file: "services/storage/protocol/takeover.js",
    text: "await this.resolver.syncPublished();",
    planted: "",
    by: { only: "that a writer has published" },
  },
  {
    ...COMES_BACK,
    name: "a waiting baton is finished before the publication is durable",
    file: "services/storage/protocol/waiting.js",
    text: "await this.resolver.syncPublished();",
    planted: ";",
    by: { only: "that the upkeep has published" },
  },
  {
    name: "a replay removes the files of a change that waits behind a checkpoint",
    file: "services/storage/recovery/replay.js",
    text: "kept.add(operation);",
    planted: "",
    suite: "waiting",
    says: /I1: the change waits no more/,
    by: { only: "after a checkpoint" },
  },
];
