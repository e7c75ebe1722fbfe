/** The revisions of each path in the volumes of this folder, oldest first; undefined is a delete. */
export const CONTENTS: Readonly<Record<string, readonly (string | undefined)[]>> = {
  "team/größe.bin": ["too large for the journal\n".repeat(4000), "small\n"],
  "deleted.txt": ["was here\n", undefined],
  "team/notes.txt": ["first\n", "second\n", "third\n"],
};

/** From format 4 on: a revision that is large enough for a content pack. */
export const WITH_CONTENT_PACK: typeof CONTENTS = {
  ...CONTENTS,
  "team/large.bin": ["in a pack of its own\n".repeat(250_000), "small\n"],
};

/** Only in the volumes `3` and `3-FEATURE`: a large file and what was appended to it, whose revisions are stored as deltas. */
export const LOG = { path: "team/events.log", parts: ["an event\n".repeat(20_000), "packed\n", "journaled\n"] };

/**
 * Only in the volume `3-external-deltas`: a log to which the service and another program have added in turn. Each part
 * is a revision. The first three are in a pack, and the last two in a journal.
 */
export const SHARED_LOG = {
  path: "team/shared.log",
  parts: [
    "an entry\n".repeat(20_000),
    "theirs, packed\n",
    "ours, packed\n",
    "theirs, journaled\n",
    "ours, journaled\n",
  ],
};
