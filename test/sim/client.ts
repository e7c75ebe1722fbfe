import { createHash } from "node:crypto";
import { OWN_WORK } from "../../services/admission/shares.js";
import { DrainingError, SafeOperationError } from "../../services/errors/index.js";
import { pathTarget } from "../../services/locks/leases/target.js";
import type { LeaseId } from "../../services/model/operation.js";
import type { Intent, Source } from "../../services/model/operation-request.js";
import type { FilePath } from "../../services/model/paths/path.js";
import type { Engine } from "../../services/replica/wiring/engine.js";
import { codeOf, unless } from "../../services/volume/volume.js";
import { type Simulation, Violation } from "./cluster.js";
import type { Asked, Attempt, Request } from "./ledger.js";
import { LINK, PATHS } from "./paths.js";
import type { Replica } from "./replica.js";

const TRIES_MAX = 12;
const CROWD_MAX = 5;
/** Long enough for a barrier to pass, so that paths go cold between two changes. */
const REST_MS_MAX = 4000;
/** After these errors the caller does not repeat the request: they are about the file, and not about the moment. */
const FINAL = new Set(["PRECONDITION_FAILED", "ALREADY_EXISTS", "PATH_NOT_FOUND", "BACKUP_VERSION", "LOCK_FENCED"]);
/** Errors that say that an assumption of the service is broken. No caller may ever get one. */
const BROKEN = new Set(["INTERNAL", "REQUEST_ID_REUSED", "REVISION_CORRUPT", "JOURNAL_DAMAGED"]);

/** The directory of a file existed when the operation looked for it, and was gone when it published the file. */
const VANISHED = /ENOENT: (rename to|link) /;

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * A caller that changes files through the service. It repeats a request with the same id while the outcome is unknown.
 */
export class Client {
  constructor(
    private readonly world: Simulation,
    private readonly name: string,
  ) {}

  async work(changes: number): Promise<void> {
    for (let change = 0; change < changes; change++) {
      const id = this.newId(`${change}`);
      if (this.world.chance(this.world.logs ? 0.6 : 0.15)) await this.crowd(change);
      else if (this.world.leads) await this.lead(id, await this.draw(id));
      else await this.change(id, await this.draw(id));
      if (this.world.chance(0.3)) await sleep(this.world.random() * 300);
      if (this.world.compacts || this.world.redis.areSeveral) await sleep(this.world.random() * REST_MS_MAX);
      if (this.world.chance(0.15)) await this.lock(this.world.pick(PATHS));
      if (this.world.chance(0.3)) await this.readHead(this.world.pick(PATHS));
    }
  }

  /** Sends several writes or appends for one path at once, most of them to one replica, so that they form groups. */
  private async crowd(change: number): Promise<void> {
    const { world } = this;
    const path = world.pick(PATHS);
    const replica = await this.replica();
    const usual = world.logs || world.chance(0.6) ? "APPEND" : "WRITE";
    const changes = Array.from({ length: 3 + Math.floor(world.random() * (CROWD_MAX - 2)) }, (_, at) => {
      const id = this.newId(`${change}-${at}`);
      const content = `<${id} ${"x".repeat(Math.floor(world.random() * 60))}>`;
      const kind = world.chance(0.9) ? usual : "WRITE";
      const asked = { path, kind, content, ifRevision: undefined, etag: undefined, isInline: true } as const;
      return this.change(id, [asked], world.chance(0.9) ? replica : undefined);
    });
    const reads = async () => {
      for (let read = 0; read < CROWD_MAX; read++) await this.look(path);
    };
    await Promise.all(world.logs ? [...changes, reads()] : changes);
  }

  /** Makes a change that names a short lock, while another caller waits for that lock. */
  private async lead(id: string, asked: readonly Asked[] | undefined): Promise<void> {
    const { world } = this;
    const plain = { requestId: "", identity: "", requestSha256: "", name: "", party: "", traceId: "", labels: {} };
    const targets = [pathTarget(`leader-${id}` as FilePath)];
    const wanted = { ...plain, targets, waitMs: 2000, priority: 0, signal: new AbortController().signal };
    const acquire = () =>
      this.at(({ clientLocks }) =>
        clientLocks.acquire({ ...wanted, ttlMs: 50 + Math.floor(world.random() * 500) }, OWN_WORK),
      );
    const lockId = (await acquire())?.lock.record.entry.id;
    const passOn = async (held: LeaseId): Promise<void> => {
      await sleep(world.random() * 100);
      if (world.chance(0.5)) await this.at(({ clientLocks }) => clientLocks.release(held, ""));
      if (!(await acquire())) return;
      world.count("lock passed on");
      world.ledger.passedOn.add(held);
    };
    await Promise.all([this.change(id, asked, undefined, lockId), lockId && passOn(lockId)]);
  }

  private newId(name: string): string {
    return this.world.chance(0.7) ? this.stampedId() : `${this.name}-${name}`;
  }

  /**
   * Gets a fencing token as a client lock does. It has no lease, so it meets writers as a lock does after theirs ran
   * out.
   */
  private async lock(path: string): Promise<void> {
    const { ledger } = this.world;
    const before = ledger.tokens.get(path) ?? 0;
    const [token] = (await this.at(({ fence }) => fence.raise([path as FilePath])))?.tokens ?? [];
    if (token === undefined) return;
    this.world.count("token given");
    if (token <= before) throw new Violation(`I3: ${path} got the fencing token ${token} after ${before}`);
    ledger.sawToken(path, token);
  }

  private async readHead(path: string): Promise<void> {
    const before = this.world.ledger.newestAcknowledged(path);
    const found = await this.at(
      async ({ revisions }) => (await revisions.head(path as FilePath))?.change.revision ?? 0,
    );
    if (found === undefined) return;
    this.world.count("head read");
    if (found < before) throw new Violation(`I1: the head of ${path} is ${found} after ${before} was acknowledged`);
  }

  /** A UUID of version 7, by a clock that is wrong now and then. */
  private stampedId(): string {
    const hex = (value: number): string => Math.floor(value).toString(16).padStart(12, "0");
    const time = hex(Date.now() + (this.world.chance(0.2) ? (this.world.random() - 0.5) * 2_000 : 0));
    return `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-${hex(this.world.random() * 2 ** 48)}`;
  }

  private async replica(): Promise<Replica> {
    for (;;) {
      const { serving } = this.world;
      if (serving.length > 0) return this.world.pick(serving);
      await sleep(20);
    }
  }

  private async change(
    id: string,
    asked: readonly Asked[] | undefined,
    preferred?: Replica,
    lockId?: LeaseId,
  ): Promise<void> {
    const { world } = this;
    if (!asked) return;
    const request = world.ledger.begin(id, asked);
    request.lockId = lockId;
    const doubles = world.chance(world.redis.areSeveral ? 0.2 : 0.1);
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      // An impatient caller sends the request a second time before it has an answer.
      const twin = preferred && world.chance(0.05) ? this.attempt(request, preferred) : undefined;
      const attempt = await this.attempt(request, preferred);
      await twin;
      world.count(`answered ${attempt.outcome}${attempt.reason ? ` ${attempt.reason}` : ""}`);
      if (tries > 0) world.count("asked again");
      if (attempt.outcome === "COMMITTED") {
        if (!doubles) return;
      } else if (attempt.outcome === "NOT_COMMITTED" && (FINAL.has(attempt.reason) || world.chance(0.3))) return;
      else if (attempt.outcome === "UNKNOWN" && world.chance(0.1)) return;
      // Long enough for the index to move between two attempts.
      await sleep(world.random() * (world.redis.areSeveral ? 1500 : 200));
    }
  }

  /** Chooses the next change. Undefined when no replica could say what there is. */
  private async draw(id: string): Promise<Asked[] | undefined> {
    const { world } = this;
    if (world.moves && world.chance(0.4)) return await this.drawMove();
    const paths = world.chance(0.15) ? [...PATHS].sort(() => world.random() - 0.5).slice(0, 2) : [world.pick(PATHS)];
    const asked: Asked[] = [];
    for (const path of paths.sort()) {
      const sizeBytes = world.chance(0.25) ? 400 + world.random() * 2500 : world.random() * 300;
      const isLink = world.chance(0.15);
      const content = `${isLink ? LINK : ""}${id} ${path} ${"x".repeat(Math.floor(sizeBytes))}`;
      const draw = world.random();
      const free = { path, ifRevision: undefined, etag: undefined };
      if (paths.length > 1) asked.push({ ...free, kind: "WRITE", content: draw < 0.2 ? undefined : content });
      else if (draw < 0.45) asked.push({ ...free, kind: "WRITE", content });
      else if (draw < 0.6) asked.push({ ...free, kind: "WRITE", content, ifRevision: 0 });
      else if (draw < 0.75) asked.push({ ...free, kind: "DELETE", content: undefined });
      else {
        const seen = await this.look(path);
        if (!seen) return undefined;
        if (draw < 0.83) asked.push({ ...free, kind: "WRITE", content, ifRevision: seen.revision });
        else if (draw < 0.9) asked.push({ ...free, kind: "WRITE", content, etag: seen.etag });
        else if (seen.revision < 2) asked.push({ ...free, kind: "DELETE", content: undefined, etag: seen.etag });
        else {
          const source = 1 + Math.floor(world.random() * (seen.revision - 1));
          const old = await this.revision(path, source);
          if (old === undefined) return undefined;
          asked.push({ ...free, kind: "ROLLBACK", content: old, source });
        }
      }
    }
    return asked.map((each) => (each.content === undefined ? { ...each, kind: "DELETE" } : each));
  }

  private async drawMove(): Promise<Asked[] | undefined> {
    const from = this.world.pick(PATHS);
    const path = this.world.pick(PATHS.filter((each) => each !== from));
    const seen = await this.look(from);
    const content = seen?.revision ? await this.revision(from, seen.revision) : undefined;
    if (content === undefined) return undefined;
    const move = { kind: "MOVE", ifRevision: undefined } as const;
    return [
      { ...move, path: from, content: undefined, etag: seen?.etag },
      { ...move, path, content, from, etag: undefined },
    ];
  }

  /** Runs `work` at a replica. Undefined when the replica died, did not answer or returned an error. */
  private async at<T>(work: (engine: Engine) => Promise<T>): Promise<T | undefined> {
    const replica = await this.replica();
    const engine = replica.engine as Engine;
    const answer = replica.ground.actor
      .run(() => work(engine))
      .catch((error: unknown) => {
        this.judge(error);
        return undefined;
      });
    const found = await Promise.race([answer, replica.died, sleep(4000)]);
    return found === "DEAD" ? undefined : (found as T | undefined);
  }

  private judge(error: unknown): void {
    this.world.judgeStale(error);
    // Another change that failed has removed the directory it had made, just when this change was about to use it.
    if (error instanceof SafeOperationError && error.outcome === "NOT_COMMITTED" && VANISHED.test(String(error.cause)))
      this.world.count("a directory vanished");
    else if (error instanceof SafeOperationError && !BROKEN.has(error.reason)) return;
    else if (!["EIO", "ENOSPC"].includes(codeOf(error) ?? "")) this.world.fail(error);
  }

  /** Reads a live file as a caller does. The content must be whole, and must be that of the reported revision. */
  private look(path: string) {
    return this.at(async (engine) => {
      try {
        const { handle, info } = await engine.files.open(path as FilePath);
        await using open = handle;
        const buffer = Buffer.alloc(this.world.logs ? info.sizeBytes : 8192);
        const sizeBytes = await unless(["ESTALE"], open.read(buffer, 0));
        // Another host has replaced the file. A real call goes on in the store (services/api/content-sender.ts).
        if (sizeBytes === undefined) return { revision: info.revision, etag: info.etag };
        const content = buffer.toString("utf8", 0, sizeBytes);
        if (this.world.logs) {
          if (this.world.ledger.wasOutside(path)) return { revision: info.revision, etag: info.etag };
          if (!info.sha256 || !createHash("sha256").update(content).digest().equals(info.sha256))
            throw new Violation(`I2: a read of ${path} is no whole revision: ${content.slice(-40)}`);
        }
        if (!info.externallyChanged && info.revision > 0) {
          this.world.count("read a revision");
          const { content: kept } = await engine.revisions.find(path as FilePath, info.revision);
          const hash = createHash("sha256").update(content).digest("hex");
          if (kept && hash !== Buffer.from(kept.sha256).toString("hex") && this.world.ledger.isWhole(path, content))
            this.world.count("read what outside wrote in place");
          else if (!this.world.ledger.isWhole(path, content))
            throw new Violation(`I2: read of ${path} what nobody wrote: ${content.slice(0, 40)}`);
        }
        return { revision: info.revision, etag: info.etag };
      } catch (error) {
        if (error instanceof SafeOperationError && error.reason === "PATH_NOT_FOUND") return { revision: 0, etag: "" };
        if (error instanceof SafeOperationError && error.reason === "PATH_INVALID")
          return await engine.files.stat(path as FilePath);
        throw error;
      }
    });
  }

  private revision(path: string, revision: number): Promise<string | undefined> {
    return this.at(async (engine) => {
      const { content } = await engine.revisions.find(path as FilePath, revision);
      if (!content) return undefined;
      const chunks: Uint8Array[] = [];
      for await (const chunk of engine.store.read(content)) chunks.push(chunk);
      return Buffer.concat(chunks).toString();
    });
  }

  /**
   * Makes one attempt. It ends with an answer, with the death of the replica, or when the caller has waited long
   * enough.
   */
  private async attempt(request: Request, preferred?: Replica): Promise<Attempt> {
    const { world } = this;
    const attempt: Attempt = { request, operation: undefined, outcome: "OPEN", reason: "" };
    request.attempts.push(attempt);
    const replica = preferred?.isServing ? preferred : await this.replica();
    const answered = replica.ground.actor
      .run(() => this.carryOut(replica.engine as Engine, request, attempt))
      .catch((error: unknown) => this.failed(attempt, error));
    await Promise.race([answered, replica.died, sleep(6000)]);
    if (attempt.outcome === "OPEN") {
      world.count("not answered");
      // The attempt may still get its outcome, while the caller repeats the request.
      return { ...attempt, outcome: "UNKNOWN", reason: "no answer" };
    }
    return { ...attempt };
  }

  private failed(attempt: Attempt, error: unknown): void {
    this.judge(error);
    if (error instanceof SafeOperationError) {
      attempt.outcome = error.outcome;
      attempt.reason = error.reason;
    } else attempt.outcome = attempt.operation ? "UNKNOWN" : "NOT_COMMITTED";
    this.world.note(`${attempt.request.id} as ${attempt.operation}: ${attempt.outcome} ${String(error)}`);
  }

  private async carryOut(engine: Engine, request: Request, attempt: Attempt): Promise<void> {
    const { world } = this;
    await using held = new AsyncDisposableStack();
    const intents: Intent[] = [];
    for (const each of request.asked) {
      const { kind, content } = each;
      const source = content === undefined ? undefined : await this.source(engine, each, content, held);
      const precondition = { etag: each.etag, ifRevision: each.ifRevision };
      const plain = { mode: undefined, replacesLink: true, ...(each.from && { mtimeNs: "keep" as const }) };
      const how = world.logs && kind === "APPEND" && world.chance(0.9) && { inPlace: true as const };
      intents.push({ ...plain, ...how, path: each.path as FilePath, kind, source, precondition });
    }
    const leaving = new AbortController();
    if (request.asked[0]?.isInline && world.chance(0.08))
      setTimeout(() => leaving.abort(new DrainingError()), world.random() * 100);
    const wanted = {
      intents,
      requestId: request.id,
      fencingLocks: request.lockId ? [request.lockId] : [],
      identity: "",
      validateOnly: false,
      lockWaitMs: 2000,
      priority: 0,
      labels: {},
      traceId: "",
      linkRights: { mayAdminister: () => true, mayReadAll: () => true, demandTree: () => undefined },
      signal: leaving.signal,
    };
    const { receipt } = await engine.submit(wanted, ({ id }) => {
      if (attempt.operation) world.count("begun again");
      world.ledger.started(attempt, id);
      world.note(`${request.id} is ${id}: ${request.asked.map(({ kind, path }) => `${kind} ${path}`)}`);
    });
    const revisions = new Map(receipt.record?.changes.map(({ path, revision }) => [path as string, revision]));
    world.note(`${request.id} is acknowledged as ${receipt.operation}${receipt.replayed ? " (again)" : ""}`);
    if (receipt.record?.leader && receipt.record.changes.some(({ content }) => content && "own" in content.body))
      world.count("grouped append that borrows");
    if (receipt.record?.changes.some(({ movedTo }) => movedTo)) world.count("file moved");
    if (receipt.replayed) world.count("answered with the first outcome");
    if (receipt.record?.changes.some(({ external }) => external)) world.count("EXTERNAL found");
    if (receipt.record?.changes.some(({ content }) => content?.link)) world.count("link made");
    for (const { path, epoch } of receipt.record?.changes ?? []) world.ledger.sawToken(path, epoch);
    world.ledger.acknowledge(attempt, receipt.operation, revisions);
  }

  private async source(
    engine: Engine,
    { path, kind, source, from, isInline }: Asked,
    content: string,
    held: AsyncDisposableStack,
  ): Promise<Source> {
    if (from !== undefined) return { from: "path", path: from as FilePath };
    if (source !== undefined) {
      const { content: kept } = await engine.revisions.find(path as FilePath, source);
      if (!kept) throw new Violation(`I4: revision ${source} of ${path} has lost its content`);
      return {
        from: "revision",
        path: path as FilePath,
        revision: source,
        sizeBytes: kept.sizeBytes,
        find: async () => kept,
      };
    }
    if (content.startsWith(LINK)) return { from: "link", target: Buffer.from(content) };
    const bytes = Buffer.from(content);
    if (kind === "APPEND") return { from: "append", bytes };
    if (isInline) return { from: "bytes", bytes, sha256: createHash("sha256").update(bytes).digest() };
    const upload = held.use(engine.uploads.begin());
    await upload.write(bytes);
    return await upload.finish();
  }
}
