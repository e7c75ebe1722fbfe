/** SAFEFILE_TEST_STORIES says how many. story.ts defines what they check. */
import { after, before, describe, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { IS_ROOT, ORDINARY_USER } from "../support/ordinary-user.js";
import { seeds } from "../support/seed.js";
import { Reader } from "./reader.js";
import { type Site, startSite } from "./site.js";
import { type Readers, Story } from "./story.js";

const STORIES = Number(process.env.SAFEFILE_TEST_STORIES ?? 4);
const ACTIONS = 30;

describe("nobody reads what was not meant for them, and each file is back", { skip: !IS_ROOT && "needs root" }, () => {
  const cleanup = Cleanup.of({ after });
  let site: Site;
  let readers: Readers;
  before(async () => {
    site = await startSite(cleanup);
    const namedUid = 61_002;
    readers = {
      member: new Reader(cleanup, "a member of the group", { uid: 61_001, gid: ORDINARY_USER.gid }),
      named: new Reader(cleanup, "the user of the ACLs", { uid: namedUid, gid: namedUid }),
      other: new Reader(cleanup, "another user", { uid: 61_003, gid: 61_003 }),
      namedUid,
    };
  });

  for (const seed of seeds(STORIES))
    test(`story ${seed}`, async (t) => {
      const story = new Story(site, readers, seed);
      await story.tell(ACTIONS).catch((error: unknown) => {
        t.diagnostic(story.told.join("\n"));
        throw error;
      });
    });
});
