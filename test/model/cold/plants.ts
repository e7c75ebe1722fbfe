/** Rules of cold paths that can be left out, one at a time. The search must then find a broken promise in `foundIn`. */
export const COLD_PLANTS = {
  "birth in an old directory": {
    fault: "a birth goes on although its mkdir found a directory",
    foundIn: "two births",
  },
  "rival intents left": {
    fault: "a birth leaves the intents of its rivals",
    foundIn: "two births",
  },
  "intent not confirmed": {
    fault: "a birth takes its blank baton although its intent is gone",
    foundIn: "two births",
  },
  "rival's intended blank taken": {
    fault: "a writer takes the blank baton of a birth, whose repeated request makes it again",
    foundIn: "two births",
  },
  "reader trusts a blank": {
    fault: "a reader takes a blank baton without an intent for a cold path",
    foundIn: "two births and a reader",
  },
  "manifest before the blank": {
    fault: "a writer reads the manifest before it has a blank baton",
    foundIn: "two writers and retirement",
  },
  "blank name used twice": {
    fault: "two blank batons have the same name",
    foundIn: "a late birth",
  },
  "any name unlinked": {
    fault: "retirement removes whatever baton it finds, not the one that it noted",
    foundIn: "two retirers",
  },
  "floor after the unlink": {
    fault: "retirement raises the epoch floor after it has removed the baton",
    foundIn: "two retirers",
  },
  "retired unpacked": {
    fault: "the barrier waits for checkpoints, but not for compaction",
    foundIn: "two retirers",
  },
  "retirer does not sync": {
    fault: "a baton is removed before the manifest with its head is durable",
    foundIn: "two retirers",
  },
  "no barrier": {
    fault: "a baton is retired as soon as its head is packed",
    foundIn: "a writer, a lock and retirement",
  },
  "reader trusts a listing": {
    fault: "a reader takes an empty listing for a cold path",
    foundIn: "a reader of a cold path",
  },
  "look before the offer": {
    fault: "capture looks for the baton before it offers",
    foundIn: "capture of a new path",
  },
  "offer ignored": {
    fault: "a writer leaves an offer standing that names its path",
    foundIn: "forgetting",
  },
  "offerer lists the batons": {
    fault: "an offerer lists the path's own directory, not the shard",
    foundIn: "forgetting",
  },
  "offer in any generation": {
    fault: "capture accepts in a later generation than it has read",
    foundIn: "capture and forgetting",
  },
  "file before the manifest": {
    fault: "capture reads the file before the manifest",
    foundIn: "capture of a new path",
  },
  "offerer does not sync": {
    fault: "an offer is accepted while a power cut can bring a retired baton back",
    foundIn: "forgetting",
  },
  "writer does not sync": {
    fault: "a writer builds on a manifest that is not durable",
    foundIn: "forgetting",
  },
  "head read before the offer": {
    fault: "a path is forgotten by what its head was before the offer",
    foundIn: "forgetting",
  },
  "dropped offer accepted": {
    fault: "a path is forgotten although a writer has dropped the offer",
    foundIn: "forgetting",
  },
  "look before the claim": {
    fault: "a transaction looks for batons before it claims",
    foundIn: "a transaction and a writer",
  },
  "claim ignored": {
    fault: "a writer leaves a claim standing that covers its path",
    foundIn: "a transaction and a writer",
  },
  "committed claim ignored": {
    fault: "a writer goes on before a committed transaction is published",
    foundIn: "a transaction and a writer",
  },
  "stopped claim commits": {
    fault: "a transaction commits although its claim was stopped",
    foundIn: "a transaction and a writer",
  },
  "transaction does not sync": {
    fault: "a transaction commits while a power cut can bring a retired baton back",
    foundIn: "a transaction on a hot path",
  },
  "published unsynced": {
    fault: "a rival publishes a transaction whose commit is not durable",
    foundIn: "a transaction and a writer",
  },
  "staged name used twice": {
    fault: "a publisher can replace the live file a second time",
    foundIn: "a transaction and a writer",
  },
  "claim ends unsynced": {
    fault: "a claim ends before its files are durable",
    foundIn: "a transaction and a writer",
  },
  "claims overlap": {
    fault: "a transaction claims a path that another one has claimed",
    foundIn: "two transactions",
  },
  "claim beside an offer": {
    fault: "a claim leaves an offer standing",
    foundIn: "a transaction and forgetting",
  },
  "offer beside a claim": {
    fault: "an offerer takes a claimed path for cold",
    foundIn: "a transaction and capture",
  },
  "claim ends in its generation": {
    fault: "a claim ends without a new generation, so capture believes an old look",
    foundIn: "a transaction and capture",
  },
} as const;

export type ColdPlant = keyof typeof COLD_PLANTS;
