/** The settings of restore, capture and tree jobs. */
import { number } from "./fields.js";

export const restoreSettings = {
  restoresMax: number(16, 1, 1_000, "Concurrent restore jobs in one replica. Further ones wait for their turn."),
  restoreParallel: number(
    8,
    1,
    64,
    "How many files one restore job handles at once, each with a chunk in memory. Of small files it handles 32 times as many.",
  ),
  restoreGroupMin: number(
    64,
    1,
    1_001,
    "From so many changes on, a restore, import or undo makes them by large transactions. With 1,001 it does so only when space is short.",
  ),
  capturesMax: number(
    8,
    1,
    100,
    "Concurrent capture jobs in one replica, and concurrent calls of `status`. Further jobs wait for their turn. All schedules together use at most half.",
  ),
  alarmPercent: number(
    20,
    0,
    100,
    "A capture opens an alarm when other programs have deleted or rewritten this share of a tree's files. 0 turns all alarms off.",
  ),
  alarmFilesMin: number(
    100,
    1,
    1_000_000_000,
    "Fewer deleted or rewritten files open no alarm, unless the tree is gone or emptied.",
  ),
  treeJobsMax: number(
    4,
    1,
    100,
    "Concurrent jobs in one replica that move, delete or copy a tree in batches. Further ones wait for their turn.",
  ),
  treeBatchEntriesMax: number(
    10_000,
    1,
    100_000,
    "The files, links and directories in one batch of such a job. A batch also ends once it has 1 GiB of files.",
  ),
};
