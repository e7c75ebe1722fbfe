import { isOperationId, type OperationId } from "../../model/operation.js";
import { type FilePath, pathHash } from "../../model/paths/path.js";
import { unpackOperation } from "./entry.js";

/** What the index knows before a change. These are hints, to be checked against the volume. */
export interface LookUpResult {
  /** The committed operation with the same request id. */
  readonly earlier: OperationId | undefined;
  /** For each path, the newest operation that is indexed together with all earlier operations on that path. */
  readonly heads: ReadonlyMap<FilePath, OperationId>;
  /** The highest UUIDv7 timestamp of any request id in the index; undefined if unknown. */
  readonly stamp?: number | undefined;
  /** A manifest generation for which the index has the request ids of all compacted records; undefined if unknown. */
  readonly covered?: number | undefined;
}

/** The most keys per command. It is limited, because Redis serves no other client while a command runs. */
const KEYS_MAX = 1_000;

interface Question {
  readonly requestId: string;
  readonly paths: readonly FilePath[];
  readonly answer: PromiseWithResolvers<LookUpResult | undefined>;
}

/**
 * Batches index look-ups, because the fixed cost of a Redis command is several times the cost of its keys. Look-ups
 * that arrive while a command is in flight share the next command. If none is in flight, a look-up is sent at once.
 */
export class LookUps {
  private questions: Question[] = [];
  private asking: Promise<void> | undefined;
  /** Whether the last command failed, or found the index missing. */
  isInDoubt = false;

  constructor(
    /** Runs the script LOOK_UP. */
    private readonly lookUp: (keys: readonly string[]) => Promise<readonly (string | null)[]>,
  ) {}

  /** Returns undefined while the index is missing. Throws what `lookUp` throws. */
  ask(requestId: string, paths: readonly FilePath[]): Promise<LookUpResult | undefined> {
    const answer = Promise.withResolvers<LookUpResult | undefined>();
    this.questions.push({ requestId, paths, answer });
    this.asking ??= this.askAll();
    return answer.promise;
  }

  private async askAll(): Promise<void> {
    await undefined; // look-ups of one turn of the event loop go together
    while (this.questions.length > 0) await this.askSome();
    this.asking = undefined;
  }

  private async askSome(): Promise<void> {
    const keys: string[] = [];
    let count = 0;
    for (const { requestId, paths } of this.questions) {
      if (count > 0 && keys.length + paths.length >= KEYS_MAX) break;
      keys.push(`r:${requestId}`);
      for (const path of paths) keys.push(`f:${pathHash(path)}`);
      count += 1;
    }
    const asked = this.questions.splice(0, count);
    try {
      const [ready, ...found] = await this.lookUp(keys);
      this.isInDoubt = !ready;
      const [stamp, covered] = found.slice(keys.length).map((each) => (each ? Number(each) : undefined));
      const answers = found.values();
      for (const each of asked) each.answer.resolve(ready ? { ...knownOf(each, answers), stamp, covered } : undefined);
    } catch (error) {
      this.isInDoubt = true;
      // Also reject the look-ups that were queued meanwhile. They would only fail later, for the same reason.
      for (const { answer } of [...asked, ...this.questions.splice(0)]) answer.reject(error);
    }
  }
}

/** Consumes the results of one look-up from the reply to the whole batch. */
function knownOf({ paths }: Question, answers: Iterator<string | null>): LookUpResult {
  const found = answers.next().value;
  const earlier = found && !isOperationId(found) ? unpackOperation(Buffer.from(found, "hex")) : found;
  const heads = new Map<FilePath, OperationId>();
  for (const path of paths) {
    const operation = answers.next().value?.split(" ")[1];
    if (operation && isOperationId(operation)) heads.set(path, operation);
  }
  return { earlier: earlier && isOperationId(earlier) ? earlier : undefined, heads };
}
