/** What has to hold after any damage and one repair (I21). */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { status } from "@grpc/grpc-js";
import { RevisionKind, type SafefileClient, SafefileError } from "@safefile/client";
import type { Report } from "../../../services/integrity/repair/report.js";
import { type FilePath, pathHash } from "../../../services/model/paths/path.js";
import { refusalOf } from "../../../services/replica/refusals.js";
import { listOf } from "../../history/packs/fixture.js";
import { until } from "../../support/eventually.js";
import { unreadableIn } from "../bad-sectors.js";
import { stored } from "../verify/store.js";
import { storeOf } from "./site.js";
import { IN_SNAPSHOT, PINNED, type Revision, type Template } from "./template.js";

const WAIT_MS = 20_000;
const nameOf = ({ path, revision }: Revision): string => `revision ${revision} of ${path}`;

async function answerFor(client: SafefileClient, wanted: Revision): Promise<"right" | "lost" | "unknown" | "another"> {
  const { path, revision, bytes, operation } = wanted;
  try {
    const read = bytes && (await client.readRevision(path, revision));
    if (read && bytes.equals(read.bytes)) return "right";
    const { kind, operationId } = await client.getRevision(path, revision);
    if (kind === RevisionKind.LOST) return "lost";
    if (operationId !== operation) return "another";
    assert(!bytes, `${nameOf(wanted)} has other bytes`);
    return "right";
  } catch (error) {
    if (!(error instanceof SafefileError)) throw error;
    if (error.code === status.NOT_FOUND) return "unknown";
    if (error.code === status.DATA_LOSS) return "lost";
    throw error;
  }
}

export class PostRepairCheck {
  /** The files of the template that are damaged or gone. */
  private readonly hit: ReadonlySet<string>;
  private readonly live: ReadonlyMap<string, Buffer>;

  /** Call this right after the damage. */
  constructor(private readonly template: Template) {
    const { root } = template.site;
    const store = storeOf(root);
    this.hit = new Set([...template.store.keys()].filter((name) => store.get(name) !== template.store.get(name)));
    const names = [...template.revisions.map((each) => each.path), "outside"];
    const there = names.filter((name) => existsSync(path.join(root, name)));
    this.live = new Map(there.map((name) => [name, readFileSync(path.join(root, name))]));
  }

  /** A supervisor restarts the replica long before a person looks. It may serve and compact, or say what to do. */
  async startUnrepaired(): Promise<void> {
    await using served = await this.template.site.serve().catch((error: unknown) => {
      if (!refusalOf(error, "DIR")?.advice?.includes("safefile-server repair DIR")) throw error;
      return undefined;
    });
    await served?.client.applyRetention({ deadlineMs: WAIT_MS }).catch((error: unknown) => {
      if (!(error instanceof SafefileError) || error.code === status.INTERNAL) throw error;
    });
  }

  async repairAndCheck(): Promise<void> {
    const { site } = this.template;
    const report = await site.repair();
    assert.deepEqual(
      unreadableIn(`${site.root}/.safefile`).filter(
        (name) => !/^(found|reserve|batons)\/|^history\/baton\./.test(name),
      ),
      [],
    );
    await using served = await site.serve();
    const { client, logged } = served;
    try {
      const lost = await this.checkRevisions(client, report);
      await this.checkPolicies(client, report);
      await this.replaceAll(client);
      await this.checkCompaction(client);
      for (const each of await this.checkRevisions(client, report))
        assert(lost.includes(each), `${nameOf(each)} was lost after the repair`);
      this.checkKept(lost);
    } catch (error) {
      const reported = [...report.steps, ...report.losses.map(({ text }) => text), ...new Set(logged)].slice(0, 25);
      throw new Error(`${String(error)}\n${reported.join("\n")}`, { cause: error });
    }
  }

  /** Returns the revisions that are lost. */
  private async checkRevisions(client: SafefileClient, { losses }: Report): Promise<Revision[]> {
    const { revisions } = this.template;
    const answers = await Promise.all(revisions.map((each) => answerFor(client, each)));
    return revisions.filter((each, at) => {
      const answer = answers[at];
      if (answer === "right") return false;
      const { path, revision, files } = each;
      const why = `${nameOf(each)} is ${answer}`;
      assert(
        files.some((name) => this.hit.has(name)),
        `${why}, but its files were sound`,
      );
      const reported = losses.find(
        ({ revisions: of }) => of?.path === path && of.first <= revision && revision <= of.last,
      );
      // Only its baton is left of a deleted path whose records are all lost.
      if (losses.some(({ text }) => text.includes(pathHash(path as FilePath)))) return true;
      // Nothing is left of a pack that went together with the manifest.
      const isPacked = files.some((name) => name.startsWith("history/packs/") && this.hit.has(name));
      if (isPacked && losses.some(({ text }) => text.startsWith("any pack that is missing"))) return true;
      assert(reported, `${why}, and the repair does not say so`);
      // Where nothing tells how many of the newest revisions are lost, their numbers are unknown, and may come again.
      assert(
        answer === "lost" || reported.revisions?.last === Number.POSITIVE_INFINITY,
        `${why}, and not shown as lost`,
      );
      return true;
    });
  }

  private async checkPolicies(client: SafefileClient, { losses }: Report): Promise<void> {
    const paths = (await client.getRetention()).filter(({ keepAll }) => !keepAll).map((policy) => policy.path);
    if (losses.some(({ text }) => /policies, pins/.test(text))) return assert.deepEqual(paths, []);
    assert.deepEqual(paths.sort(), ["", "thin"]);
    const pinned = await client.getRevision(PINNED.path, PINNED.revision).catch(() => undefined);
    assert(pinned?.pinned !== false, "the pin is gone, and the repair does not say so");
    const snapshot = await client.snapshots.get(IN_SNAPSHOT.name).catch(() => undefined);
    if (!snapshot) assert.match(losses.map(({ text }) => text).join(), /1 of the snapshots/);
  }

  private async replaceAll(client: SafefileClient): Promise<void> {
    for (const [name, before] of this.template.tokens) {
      const { lockId, targets } = await client.locks.acquire(name);
      assert((targets[0]?.fencingToken ?? 0n) > before, `a fencing token of ${name} is given twice`);
      await client.locks.release(lockId);
    }
    const replace = async ([name, bytes]: [string, Buffer]): Promise<void> => {
      assert(bytes.equals((await client.read(name)).bytes), `${name} has changed`);
      // More revisions would let the policy remove some.
      if (name === PINNED.path) await client.setRetention([], { removePaths: ["thin"] });
      await client.write(name, Buffer.from("replaced"));
      assert.equal(readFileSync(path.join(this.template.site.root, name), "utf8"), "replaced");
      await listOf(client.revisions(name));
    };
    await Promise.all([...this.live].map(replace));
    // A baton that is the only trace of a lost revision is not retired.
    for (const name of new Set(this.template.revisions.map((each) => each.path)))
      if (!this.live.has(name)) await client.write(name, Buffer.from("made again"));
    for (const listing of [client.incidents(), client.restores(), client.locks.list()]) await listOf<unknown>(listing);
  }

  private async checkCompaction(client: SafefileClient): Promise<void> {
    const { root } = this.template.site;
    const left = () => [
      ...stored(root, "journal/*").slice(0, -1),
      ...[...storeOf(root).keys()].filter((name) => name.startsWith("batons/")),
    ];
    await until(async () => stored(root, "{incarnations,members}/*").length === 1, WAIT_MS);
    for (let round = 0; round < 3 && (round === 0 || left().length > 0); round++)
      await client.applyRetention({ deadlineMs: WAIT_MS });
    assert.deepEqual(left(), [], "these are not packed, or not retired");
  }

  /** A sound object stays when its record is lost. */
  private checkKept(lost: readonly Revision[]): void {
    const digests = new Set(storeOf(this.template.site.root).values());
    for (const each of lost)
      for (const name of each.files.filter((file) => !this.hit.has(file) && file.includes(`/${each.operation}.`)))
        assert(digests.has(this.template.store.get(name) ?? ""), `${name} of ${nameOf(each)} was deleted`);
  }
}
