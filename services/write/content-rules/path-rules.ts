import type { LRUCache } from "lru-cache";
import { ContentRejectedError, type Violation } from "../../errors/index.js";
import { allOf } from "../../model/async/each.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { ParserLimitError } from "./parser-process.js";
import { type Asker, type Parsers, SMALL_BYTES_MAX } from "./parsers.js";
import { isPlainJson, PLAIN_BYTES_MAX } from "./plain-json.js";
import { type Rule, syntaxOf } from "./rule.js";
import { Scan } from "./scan.js";
import { TextCheck } from "./text-check.js";

/** A whole content that is to be checked. */
export interface ContentToCheck {
  readonly sha256: Uint8Array;
  readonly sizeBytes: number;
  /**
   * Whether `read` is certain to yield the bytes that have `sha256`. Only then are results cached under that digest.
   */
  readonly isStable: boolean;
  /** Streams the content from its start. May be called more than once. */
  read(): AsyncIterable<Uint8Array>;
}

/** What the checks of all paths share. */
export interface Checkers {
  readonly parsers: Parsers;
  /** Cached results, keyed by content digest and check parameters, so they stay valid when the rules change. */
  readonly results: LRUCache<string, Violation | "passed">;
  readonly parseBytesMax: number;
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

/** All rules that apply to one path. Each check throws CONTENT_REJECTED. */
export class PathRules {
  constructor(
    private readonly path: string,
    private readonly rules: readonly Rule[],
    private readonly checkers: Checkers,
  ) {}

  /** Checks the size of a content, or of a part of it. */
  checkSize(sizeBytes: number): void {
    const { parseBytesMax } = this.checkers;
    for (const rule of this.rules) {
      if (rule.sizeBytesMax !== undefined && sizeBytes > rule.sizeBytesMax)
        this.reject(rule, { check: "sizeBytesMax", problem: `it is larger than ${rule.sizeBytesMax} bytes` });
      if (syntaxOf(rule) && sizeBytes > parseBytesMax) {
        const problem = `it is larger than the ${parseBytesMax} bytes that the server parses (parseBytesMax)`;
        this.reject(rule, { check: "parseBytesMax", problem });
      }
    }
  }

  /** Call this for a request that sends a content without its SHA-256. Throws if a rule requires the digest. */
  checkWithoutDigest(): void {
    const rule = this.rules.find(({ digestRequired }) => digestRequired);
    if (rule) this.reject(rule, { check: "digestRequired", problem: "the request must state its SHA-256, in sha256" });
  }

  /** False if the rules need only the size of a content. */
  get needsBytes(): boolean {
    return this.rules.some(({ format, mediaTypes, sha256 }) => format || mediaTypes || sha256);
  }

  /** False if `checkAdded` can judge an append. */
  get needsOldBytes(): boolean {
    return this.rules.some((rule) => syntaxOf(rule) || rule.mediaTypes || rule.sha256);
  }

  /** Checks an append by its own bytes, and by the size of the file after it. */
  checkAdded(bytes: Uint8Array, sizeBytes: number): void {
    this.checkSize(sizeBytes);
    const rule = this.rules.find(({ format }) => format);
    if (!rule) return;
    const text = new TextCheck();
    const violation = text.write(bytes) ?? text.end();
    if (violation) this.reject(rule, { ...violation, problem: `in the added bytes, ${violation.problem}` });
  }

  checkDigest(digest: Uint8Array): void {
    const rule = this.rules.find(({ sha256 }) => sha256 && !sha256.includes(hex(digest)));
    if (rule) this.reject(rule, { check: "sha256", problem: `its SHA-256 ${hex(digest)} is not one that is allowed` });
  }

  beginScan(asker: Asker): Scan {
    return new Scan(this.path, this.rules, this.checkers.parsers, asker);
  }

  /**
   * Records that a content has passed the streaming checks of `Scan` (media type and UTF-8), so that `check` skips
   * them.
   */
  scanned(sha256: Uint8Array): void {
    this.checkers.results.set(this.scanKey(sha256), "passed");
  }

  /** Checks a whole content, the cheapest things first. */
  async check(candidate: ContentToCheck, asker: Asker): Promise<void> {
    const { sha256, sizeBytes, isStable, read } = candidate;
    this.checkSize(sizeBytes);
    this.checkDigest(sha256);
    const scan = this.beginScan(asker);
    if (scan.wantsBytes && !this.checkers.results.get(this.scanKey(sha256))) {
      await scan.read(read);
      if (!(await scan.end())) await scan.checkWhole(sizeBytes, read);
      if (isStable) this.scanned(sha256);
    }
    await allOf(this.rules.map((rule) => this.parse(rule, candidate, asker)));
  }

  private scanKey(sha256: Uint8Array): string {
    return JSON.stringify([hex(sha256), this.rules.map(({ format, mediaTypes }) => [format, mediaTypes])]);
  }

  private async parse(rule: Rule, candidate: ContentToCheck, asker: Asker): Promise<void> {
    const syntax = syntaxOf(rule);
    if (!syntax) return;
    const { parsers, results } = this.checkers;
    const key = `${hex(candidate.sha256)} ${syntax} ${rule.schema?.key}`;
    try {
      let result = results.get(key) ?? (await this.checkPlain(rule, candidate));
      // Read only once a parser is free, so that contents which wait take no memory (I14).
      result ??= await parsers.use(
        async (parser) => (await parser.parse(await this.bytesOf(candidate), syntax, rule.schema)) ?? "passed",
        asker,
        candidate.sizeBytes <= SMALL_BYTES_MAX,
      );
      if (candidate.isStable) results.set(key, result);
      if (result !== "passed") this.reject(rule, result);
    } catch (error) {
      if (error instanceof ParserLimitError) this.reject(rule, error.violation);
      throw error;
    }
  }

  /** Accepts small JSON without a parser process, whose round trip would cost as much as the rest of a write. */
  private async checkPlain({ format, schema }: Rule, candidate: ContentToCheck): Promise<"passed" | undefined> {
    // The time that a schema takes is not bounded by the size of the content.
    if (format !== "json" || schema || candidate.sizeBytes > PLAIN_BYTES_MAX) return undefined;
    await yieldIfDue();
    return isPlainJson(await this.bytesOf(candidate)) ? "passed" : undefined;
  }

  private async bytesOf({ read }: ContentToCheck): Promise<Uint8Array> {
    const chunks: Uint8Array[] = [];
    let sizeBytes = 0;
    for await (const chunk of read()) {
      sizeBytes += chunk.length;
      this.checkSize(sizeBytes);
      chunks.push(chunk);
    }
    return Buffer.concat(chunks);
  }

  private reject({ name }: Rule, violation: Violation): never {
    throw new ContentRejectedError({ path: this.path, rule: name, ...violation });
  }
}
