/** Makes docs/internals/background.md from the tables of the scheduler and of the memory. */
import { QUOTAS, type Quota } from "../../services/access/quotas.js";
import { BACKGROUND, CACHES, CALLS, type CacheKind, PROCESS, type WorkKind } from "../../services/memory/consumers.js";
import { TASKS, type TaskRow, WAITS } from "../../services/scheduler/table.js";
import type { Page } from "./page.js";

const INTRODUCTION = `# Background work and memory

All background work and all long calls are *tasks* of one scheduler, \`services/scheduler\`. This page is made from its \`table.ts\`, and from
\`services/memory/consumers.ts\`. \`safefile report\` shows the tasks under way, and what each waits for.

## Two rules

Tasks compete for one thing: *the history*, the right of one task in a replica to write packs and head tables. It only spares work. Safety rests on the
[swap of the manifest](compaction.md#the-manifest), since other replicas work at the same time.

1. **A task that waits does not have the history.** That holds for each wait for a replica, and for each task that it starts. So no cycle of waits can form.
   The scheduler checks it whenever a task starts another one.
2. **A task pauses for one of higher priority,** wherever a pause loses no work: before each attempt and each step of packing, and within a rewrite of packs or a search for expired revisions.
   On a full volume it goes on, since all need the room that it makes. A waiting task is passed for 2 s by each higher priority, and then gets at least 200 ms.

Small changes and reads are no tasks. They wait only for the publication of a large transaction at their own path.

## What is no task

These timers belong to one lease, connection or change, and end with it. None has the history.

| timer | waits for it |
|---|---|
| the renewal of a lease, or of the claim to rebuild the index; the poll of a client lock | nothing: a late renewal loses the lease |
| the look for Redis' primary; the probe of a silent lock server | calls that need that server |
| the sending of changes to the index | watchers |
| the next attempt to settle a change whose outcome is unknown | the checkpoints of its replica, and so every barrier |
| the passing on of a kept baton | nothing: another writer takes the baton |
| the flush of the audit trail | calls of administrators |`;

const DUTY = `## Which replica

Every replica runs every task, but for those *on duty* (\`duty.ts\`). A duty stays with the replica that its note names, as long as that has a heartbeat; then the first replica
to write the note has it. The mirror and the verification have such a note. Without one, as for compaction or on a full volume, the oldest replica with a heartbeat is on duty.
Two replicas that both think so do no harm.`;

const MEMORY = `## Memory

\`memoryBytesMax\` bounds the resident size: 512 MiB by default, and at most nine tenths of a cgroup's limit. A tenth of it is left for garbage. The process takes its own part, and the rest
is *room*: 261 MiB by default, and at least a quarter of the budget. Calls may draw seven eighths of the room, as a [scarce place](#shares-of-scarce-places). Background work draws without asking.
Caches get half of what both leave, and at least a sixteenth of the room. A cache below 256 KiB is not counted: many live only as long as one read.

The figures are estimates, so the *governor* also measures the process. It lets the heap grow only by what is left of the budget. From three quarters on,
freed memory goes back to the system every second. From nine tenths on, it halves the caches and collects the heap at once.

Not drawn, and so bounded only by their own limits and the governor, are: what each watch has sent last, bytes in the flow-control windows of calls that wait, the directory that a listing or a walk
is sorting, the batches of tree jobs before their transactions, verification, and shipping. The [parsers of content rules](../security.md#content-rules) are other processes, with limits of their own.`;

const SHARES = `## Shares of scarce places

A replica has only so much of the things below (\`services/access/quotas.ts\`). A call takes one only after its caller's rights were checked, and an identity's share is half of the limit.
It never gets more of a *strict* place. Of a *lent* one it may use all that is free; at the limit, a reserve of an eighth serves only those who stay within their share.
Callers without a name have no strict share, and two identities together can fill a place. \`callsMax\` is the sum of \`operationsMax\`, \`readsMax\` and \`watchersMax\`.

[Limits on rates](../security.md#limit-each-caller) come before that. A caller may use one second's worth at once, and callers take turns with their bursts. Renewals and releases of locks are counted
apart, so that a busy caller keeps its locks. Refused credentials count against the rate of their address, so a flood of forged tokens costs few checks of signatures.
A request may have 200,000 fields, and the maps and lists of texts of one message 20,000 entries.`;

const tableOf = (head: readonly string[], rows: readonly (readonly string[])[]): string =>
  [head, head.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");

const timeOf = (each: string | number): string =>
  typeof each === "string" ? `\`${each}\`` : each < 1_000 ? `${each} ms` : `${each / 1_000} s`;

const sizeOf = (bytes: number): string =>
  bytes >= 2 ** 20 ? `${Math.round(bytes / 2 ** 20)} MiB` : bytes >= 1024 ? `${bytes / 1024} KiB` : `${bytes} B`;

const workRow = ({ what, unit, unitBytes, atLimit }: WorkKind): string[] => [
  what,
  `${sizeOf(unitBytes)} for each ${unit}`,
  atLimit,
];

function cacheRow({ what, unit, unitBytes, limit, idleMs }: CacheKind): string[] {
  const each = unitBytes === 1 ? "" : `, at ${sizeOf(unitBytes)} for each ${unit}`;
  const most = typeof limit === "string" ? `\`${limit}\`${each}` : sizeOf(limit * unitBytes);
  return [what, most, Number.isFinite(idleMs) ? timeOf(idleMs) : "never"];
}

const quotaRow = ({ what, limit, share, isOnVolume }: Quota): string[] => [
  what,
  `${typeof limit === "string" ? `\`${limit}\`` : limit.toLocaleString("en-US")}${isOnVolume ? " on the volume" : ""}`,
  share,
];

function doingOf({ does, isSingle, isDuty, calls }: TaskRow): string {
  const notes = [isDuty && "on duty", isSingle && "one at a time", calls?.join(", ")].filter(Boolean);
  return notes.length > 0 ? `${does} (${notes.join("; ")})` : does;
}

export function backgroundPage(): Page {
  const rows = Object.entries(TASKS);
  const ofHistory = rows.flatMap(([name, row]) => (row.priority ? [[name, row.priority, doingOf(row)]] : []));
  const long = rows.flatMap(([name, row]) => (row.priority || row.every ? [] : [[name, doingOf(row)]]));
  const periodic = rows.flatMap(([name, row]) =>
    row.every ? [[name, row.every.map(timeOf).join(", at most "), doingOf(row)]] : [],
  );
  const waits = Object.values(WAITS).map((wait) => [wait.for, wait.who, wait.limit]);
  const parts = [
    INTRODUCTION,
    "## Tasks that need the history",
    tableOf(["task", "priority", "does"], ofHistory),
    "## Long calls",
    "They need nothing alone, and so never give way. Each starts tasks of the first table where it needs the history.",
    tableOf(["task", "does"], long),
    "## Waits",
    tableOf(["a wait for", "is made by", "lasts at most"], waits),
    "## Periodic tasks",
    "They need nothing alone either. A failed run is reported, and the next one follows.",
    tableOf(["task", "pause between two runs", "does"], periodic),
    DUTY,
    MEMORY,
    tableOf(
      ["the process", "takes about"],
      PROCESS.map(({ what, bytes }) => [what, sizeOf(bytes)]),
    ),
    tableOf(["call or job", "draws", "at the limit it"], Object.values(CALLS).map(workRow)),
    tableOf(["background work", "draws", "at the limit it"], Object.values(BACKGROUND).map(workRow)),
    tableOf(["cache", "its own limit", "an unused entry goes after"], Object.values(CACHES).map(cacheRow)),
    SHARES,
    tableOf(["what is counted", "limit", "share"], Object.values(QUOTAS).map(quotaRow)),
  ];
  return { path: "docs/internals/background.md", text: parts.join("\n\n") };
}
