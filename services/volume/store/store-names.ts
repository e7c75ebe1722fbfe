/**
 * The names that any version gives to files below `.safefile/` (docs/internals/storage-format.md). Any other name is
 * *foreign*: another program has created it. A new kind of file needs a pattern here, or listings leave it out.
 */

const ID = "[0-9A-Z]{26}";
const OPERATION = `${ID}\\.\\d+r?`;
const HASH = "[0-9a-f]{40}";
const SHARD = "[0-9a-f]{2}";
const BATON = `\\d+(\\.(-|${OPERATION})){2}`;
const DRAFT = `draft\\.${ID}`;
const JOBS = "(captures|restores|tree-jobs)";

/** The name prefix of a foreign entry that was moved to `found/`, so that its directory could be removed. */
export const MOVED_FOREIGN = "foreign.";

const TOP = [
  "staging|fenced|committed|batons|births|closed|journal|checkpoints|objects|uploads|imports|trees|history",
  "incarnations|members|generations|starts|locks|incidents|audit|redis|clock|mirror|reports|notified|reserve|lifted",
  `${JOBS}|dependents|found|server|rebuild|verification|repairing|repaired|outdated|unconfirmed`,
  `format(\\.${ID})?|witness\\.\\d+|rebuilt\\.${ID}|purged\\.[0-9a-f]+\\.(${OPERATION}|unsearched)`,
  // The names that occur only if the history has its own directory (the setting `historyRoot`). That directory may be a
  // mount point, and so may contain `lost+found`.
  "volume|packed|lost\\+found|move\\.lock",
].join("|");

/** Pairs of patterns: a directory, and the valid names in it. Listings of these directories omit all other names. */
const FILTERED = [
  [`batons/${SHARD}/${HASH}`, `${BATON}|blank\\.[0-9A-Zr.]+`],
  ["incarnations|members|closed|journal|checkpoints|staging", ID],
  ["births", `(${OPERATION}(\\.\\d+)?|lost)\\.${HASH}|[0-9a-f]`],
  ["births/[0-9a-f]", `${OPERATION}\\.\\d+\\.${HASH}`],
  ["batons|objects", SHARD],
  [`batons/${SHARD}`, `${HASH}|${SHARD}`],
  [`batons/${SHARD}/${SHARD}`, `${HASH}\\.(born|${BATON})`],
  [`objects/${SHARD}`, `${OPERATION}\\.\\d+(x\\d+)?(\\.pack)?`],
  [`journal/${ID}`, "\\d{8,10}\\.log"],
  [`staging/${ID}(/\\d+)?`, `${ID}\\..+|\\d+|checkpoint\\.\\d+|journal`],
  ["committed|trees|imports", OPERATION],
  [`committed/${OPERATION}`, `[wmdhat]\\d+|c${ID}`],
  [`committed/${OPERATION}/d\\d+`, "x"],
  [`trees/${OPERATION}/(clear|put|gone)`, "\\d+"],
  ["fenced|uploads", `(${ID}|r-${HASH})\\..+`],
  ["generations|starts", "\\d+\\.[^.]+"],
  ["history/contents", `\\d{2}|${OPERATION}\\.(new|old)`],
  ["history/contents/\\d{2}", `${OPERATION}\\.\\d+`],
  ["history", `manifests|packs|contents|catalog|baton\\.\\d+\\.${OPERATION}`],
  ["history/manifests", `\\d+\\.${OPERATION}(\\.copy)?`],
  ["history/catalog", `\\d+\\.${OPERATION}\\.\\d+(\\.copy)?`],
  ["history/packs", `(\\d+|draft)\\.${OPERATION}(\\.\\d+)*(\\.(heads|rewrite|capture))?`],
  ["audit", `${ID}r?`],
  [`audit/${ID}r?`, "\\d+\\.\\d+\\.log"],
  ["lifted", "[0-9a-f-]+"],
  [`${JOBS}/jobs/${ID}`, `job|cancel|redacted|(applied|finished)\\.${ID}|\\d+|plan\\..+|${DRAFT}`],
] as const;

/** As FILTERED, but listings are not filtered: the readers of these directories skip unknown names themselves. */
const UNFILTERED = [
  ["\\.", TOP],
  [JOBS, "jobs|active|requests|schedules|runs|changes|losses|counts"],
  ["captures/losses", `rebuilt|tree\\.[0-9a-f]{64}|(alarm|remains)\\.${ID}|${DRAFT}`],
  ["captures/counts", `${ID}\\.${ID}\\.${ID}`],
  [`${JOBS}/(jobs|active)`, ID],
  [`${JOBS}/requests`, "[0-9a-f]+"],
  ["captures/schedules", `[0-9a-f]{64}(\\.(\\d+|removed))?|catalog|${DRAFT}`],
  ["captures/runs", SHARD],
  [`captures/runs/${SHARD}`, "[0-9a-f]{64}\\.\\d+"],
  ["captures/changes", `\\d+|${DRAFT}`],
  ["incidents", `${ID}(\\.resolved)?|suspects\\..+|${DRAFT}`],
  ["locks", `[\\w-]{12,32}\\.[pv]?\\d+(\\.(\\d+|broken|unreleased))?|${DRAFT}`],
  ["dependents", `[\\w-]{12,32}\\.\\d+\\.${OPERATION}\\.(${HASH}|claim|manifest)(\\.releasable)?`],
  ["redis", "(connected|index)\\..+"],
  ["clock", `trusted|${ID}\\.draft`],
  ["mirror", "(offered|status|tags|draft)\\..+"],
  ["reports", `\\d+\\.${ID}(\\.draft)?`],
  ["notified", `${ID}_(open|over)|since\\.\\d+`],
  ["reserve", "[a-z]+\\.\\d+(\\.written)?"],
  ["found", `(?!${MOVED_FOREIGN}).*`],
] as const;

/** The name under which a client of NFS or FUSE keeps one of our files that is removed while it is open. */
const STILL_OPEN = "\\.(nfs|fuse_hidden)[0-9a-f]+";

export interface NameRule {
  readonly own: RegExp;
  readonly isFiltered: boolean;
}

const RULES = [...FILTERED, ...UNFILTERED].map(([directory, own], at) => ({
  directory: new RegExp(`^(${directory})$`),
  own: new RegExp(`^(${own}|${STILL_OPEN})$`, "s"),
  isFiltered: at < FILTERED.length,
}));

/** The rule for the names in a store directory. Undefined if any name is allowed there, as in a staged tree. */
export const ruleOf = (controlPath: string | undefined): NameRule | undefined =>
  controlPath === undefined ? undefined : RULES.find(({ directory }) => directory.test(controlPath));
