/**
 * Rules of the protocol that can be left out, one at a time. The search must then find a broken promise in the scenario
 * `foundIn`.
 */
export const PLANTS = {
  "no fence": {
    fault: "a rival takes the baton without renaming the owner's staged name away",
    foundIn: "two writers",
  },
  "staged late": {
    fault: "the staged name is made after the baton is taken",
    foundIn: "two writers",
  },
  "answer first": {
    fault: "COMMITTED is answered before the record is durable",
    foundIn: "two writers",
  },
  "publish first": {
    fault: "the record is journaled after the file is published",
    foundIn: "two writers",
  },
  "no abort": {
    fault: "NOT_COMMITTED is answered without a durable abort record",
    foundIn: "two writers",
  },
  "no look for links": {
    fault: "a create that was first published and then fenced counts as stopped",
    foundIn: "a create and a write",
  },
  "no finish": {
    fault: "a baton is taken before the committed change of its last owner is published",
    foundIn: "a delete and a write",
  },
  "target free before its file has followed": {
    fault: "the baton of a move's target is taken while the file may still replace its copy",
    foundIn: "a file that follows its copy, and a write",
  },
  "renamed directory": {
    fault: "a dead incarnation's staging directory is renamed away instead of emptied",
    foundIn: "a slow writer that is declared dead",
  },
  "forgotten fences": {
    fault: "fenced names are removed before their incarnation is closed",
    foundIn: "fenced names that go",
  },
  "request looked up early": {
    fault: "a request id is looked up before the baton is taken, and not while it is held",
    foundIn: "a request made twice",
  },
  "epoch of the head": {
    fault: "replay gives a baton the epoch of its head, not the highest of any record",
    foundIn: "a writer whose caller leaves",
  },
  "leftovers kept": {
    fault: "replay leaves the staged and committed names from before the power cut in place",
    foundIn: "a delete and a write",
  },
  "checkpoint of what is open": {
    fault: "a checkpoint covers records that are not settled",
    foundIn: "a checkpoint between writers",
  },
  "checkpoint without a sync": {
    fault: "a checkpoint is written before the names that settle its records are durable",
    foundIn: "a checkpoint between writers",
  },
  "checkpoint forgets aborts": {
    fault: "a checkpoint covers aborts of other replicas' operations without naming them",
    foundIn: "a checkpoint of a survivor",
  },
  "no witness": {
    fault: "replay does not read from the batons what was committed before a checkpoint",
    foundIn: "a checkpoint between writers",
  },
  "token without settling": {
    fault: "a client lock raises the epoch without resolving the baton's owner",
    foundIn: "a lock and a writer",
  },
  "token without a sync": {
    fault: "a fencing token is given before the raised baton is durable",
    foundIn: "a lock and a writer",
  },
  "no look for markers": {
    fault: "a grant leaves the changes alone that depend on the lock before",
    foundIn: "a leader's write and the next leader",
  },
  "marker after the check": {
    fault: "a change checks its lock before it makes its marker",
    foundIn: "a leader's write and the next leader",
  },
  "lock checked early": {
    fault: "a change checks its lock before it is staged",
    foundIn: "a leader's write and the next leader",
  },
  "markers listed early": {
    fault: "a grant lists the markers before it removes the old lock's file",
    foundIn: "a leader's write and the next leader",
  },
  "markers only after an expiry": {
    fault: "a grant looks for markers only if it has removed the old lock's file itself",
    foundIn: "a leader's transaction, a release and the next leader",
  },
  "marker removed first": {
    fault: "a grant removes a marker before it stops that change",
    foundIn: "a leader's write and two grants",
  },
  "dependent left unpublished": {
    fault: "a grant does not publish a committed change of the lock before",
    foundIn: "a leader's transaction, a release and the next leader",
  },
  "dependent keeps its baton": {
    fault: "a grant leaves no trace for a replay of the change that it has stopped",
    foundIn: "a leader's write and the next leader",
  },
  "dependent stopped without a sync": {
    fault: "a lock is given before the stop of an earlier holder's change is durable",
    foundIn: "a leader's write and the next leader",
  },
  "the rest of a group counts": {
    fault: "replay reads the records of a group that began before a final checkpoint",
    foundIn: "a slow group that is declared dead",
  },
  "aborts oldest first": {
    fault: "the aborts of a group begin with its first change",
    foundIn: "a group that gives up",
  },
  "an abort holds for one record": {
    fault: "replay keeps a rider whose carrier is aborted",
    foundIn: "a slow group that is declared dead",
  },
  "no order within a group": {
    fault: "replay orders the changes of a path by their epochs alone",
    foundIn: "a group and a writer",
  },
  "no waiting baton": {
    fault: "the baton of a path that cannot be published is finished",
    foundIn: "a transaction that waits and a writer",
  },
  "waiting baton taken unpublished": {
    fault: "a waiting baton is taken before its change is published",
    foundIn: "a transaction that waits and a writer",
  },
  "waiting baton taken without a sync": {
    fault: "a waiting baton is taken before the publication is durable",
    foundIn: "a transaction that waits and a writer",
  },
  "waiting ends without a sync": {
    fault: "a waiting baton is finished before the publication is durable",
    foundIn: "a transaction that waits and a writer",
  },
  "what waits is removed": {
    fault: "replay removes the files of a change that waits behind a checkpoint",
    foundIn: "a transaction that waits and a writer",
  },
  "what was published waits again": {
    fault: "replay believes a waiting baton although the path has a later record",
    foundIn: "a transaction that waits and a writer",
  },
} as const;

export type Plant = keyof typeof PLANTS;
